// Answers whether a host's replicas and votes can move to the other hosts, and what the user can do if not.

import { mainDeviceName } from '../../../model/device.ts';
import { action, advise, type Hint, option } from '../../../model/facts/action.ts';
import type { HostId } from '../../../model/ids.ts';
import { isVmRecord } from '../../../model/names.ts';
import { hostsNeeded, replicaCount, type StoragePolicy } from '../../../model/policy.ts';
import { inheritedPolicy } from '../../../model/snapshots/dependence.ts';
import { memoryName } from '../../../model/snapshots/saved-memory.ts';
import {
  countHosts,
  type HostCount,
  hasHostsFor,
  isBoundByDisks,
  loweringAdvice,
  namespacePolicyOn,
  overdemandingDisks,
  yieldsToShrinking,
} from '../../../model/storage/shrinking.ts';
import { counted } from '../../../model/text/counted.ts';
import { objectDisks } from '../../../model/vm/vm.ts';
import type { ObjectView, VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import { absentHosts, storedVms } from './stop-check.ts';

export interface EvacuationRefusal {
  /** One clause for each object that cannot leave. */
  readonly reasons: readonly string[];
  readonly hint: Hint;
}

interface Blocked {
  readonly vm: VmView;
  readonly object: ObjectView;
  readonly policy: StoragePolicy;
}

export function evacuationRefusal(context: HostContext, host: HostId): EvacuationRefusal | null {
  const { storage, settings, isWitness } = context;
  const absent = absentHosts(context);
  const excluded = storage
    .hosts()
    .filter(({ devices }) => devices.some((it) => it.name === mainDeviceName && it.excluded))
    .map((it) => it.host);
  const staying = context
    .members()
    .filter((it) => !excluded.includes(it))
    .filter((it) => it !== host && settings.get('maintenance', it)?.evacuateData !== true);
  const future = countHosts(staying, isWitness);
  const ready = staying.filter((it) => !absent.has(it));
  const available = countHosts(ready, isWitness);
  const blocked = storedVms(context).flatMap((vm) => {
    const objects = storage
      .storedObjects(vm.vm)
      .map((it) => ({ ...it, voters: it.homeVoters ?? it.voters }));
    return objects
      .filter((it) => it.voters.includes(host) || it.components.some((one) => one.host === host))
      .map((object) => ({ vm, object, policy: policyAfter(vm, object, objects, future) }))
      .filter(({ object, policy }) => !hasHostsFor(policy, countFor(object, available)));
  });
  if (blocked.length === 0) return null;
  const reasons = blocked.map((one) => reasonOf(one, available)).sort();
  const exclusion = excluded.length > 0 ? storage.exclusionText() : null;
  if (exclusion !== null) reasons.push(exclusion);
  const lasting = blocked.filter((it) => !hasHostsFor(it.policy, countFor(it.object, future)));
  if (lasting.length > 0) return { reasons, hint: shrinkingHint(lasting, future) };
  const away = staying.flatMap((it) => (absent.has(it) ? `${it} ${absent.get(it)}` : []));
  return {
    reasons,
    hint: advise`Try again when the other hosts are in service: ${away.join(', ')}.`,
  };
}

/** A namespace object has only votes, which a witness takes too. */
function countFor({ kind }: ObjectView, hosts: HostCount): HostCount {
  return kind === 'disk' ? hosts : { all: hosts.all, full: hosts.all };
}

/** What the object must still meet after the evacuation. A VM that would survive fewer failures than now keeps its claim. */
function policyAfter(
  { name, spec }: VmView,
  object: ObjectView,
  [namespace = object]: readonly ObjectView[],
  future: HostCount,
): StoragePolicy {
  const lowered = namespacePolicyOn(spec, namespace.policy, future.all);
  if (object.kind === 'namespace') {
    const met = { ...object.policy, failuresToTolerate: Math.floor(object.voters.length / 2) };
    const isHarmless = isBoundByDisks(spec) || !isVmRecord(name);
    return isHarmless || met.failuresToTolerate < lowered.failuresToTolerate ? lowered : met;
  }
  const disk = objectDisks(spec.disks).find((it) => it.name === object.name);
  const inherited = yieldsToShrinking(spec, namespace.policy) ? lowered : namespace.policy;
  return (disk && inheritedPolicy(spec, disk, inherited)) ?? object.policy;
}

function reasonOf({ vm, object, policy }: Blocked, { all, full }: HostCount): string {
  const name = object.kind === 'namespace' ? vm.name : `${vm.name}/${object.name}`;
  const [need, have] =
    all < hostsNeeded(policy)
      ? [counted(hostsNeeded(policy), 'other host'), all]
      : [`${counted(replicaCount(policy), 'other host')} for its replicas`, full];
  return `${name} needs ${need}, and ${have} ${have === 1 ? 'is' : 'are'} available`;
}

/** The first step that the user has to take. What cannot be undone comes late. */
function shrinkingHint(blocked: readonly Blocked[], future: HostCount): Hint {
  const other = advise`Add a host, or leave out ${option('evacuateData', '--evacuate-data')}.`;
  if (future.full === 0) return other;
  const vms = [...new Set(blocked.map(({ vm }) => vm))];
  const disks = vms.flatMap(({ name, spec }) =>
    overdemandingDisks(spec, future).map((disk) => ({ vm: name, disk })),
  );
  const lead = advise`${other} To shrink the cluster,`;
  if (disks.length > 0)
    return advise`${lead} lower the policies first: ${loweringAdvice(disks, future)}.`;
  const memory = blocked.find(({ object }) => object.kind === 'disk');
  if (memory === undefined) {
    return advise`${lead} use ${option('force', '--force')}: these VMs then survive fewer host failures, until it has more hosts again.`;
  }
  const { name: vm, spec } = memory.vm;
  const disk = objectDisks(spec.disks).find(({ name }) => name === memory.object.name);
  if (disk === undefined)
    return advise`${lead} wait until VM ${vm} no longer keeps its ${memory.object.name}.`;
  const snapshot = spec.snapshots?.find(({ id }) => id === disk?.snapshot)?.name;
  const step =
    disk?.name === memoryName
      ? action('POST /v1/vms/:vm/resume', { vm })
      : action('DELETE /v1/vms/:vm/snapshots/:snapshot', { vm, snapshot });
  return advise`${lead} get rid of the saved memory first: ${step}.`;
}
