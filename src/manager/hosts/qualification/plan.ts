// Which steps a request asks for, and the reasons to refuse it.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import { type StepName, stepNames, steps } from '../../../model/qualification/steps.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { flatMapOf, inSlices } from '../../../ports/slices.ts';
import type { QualificationRequest } from '../../../schema/cluster/qualification.ts';
import { findHost } from '../../cluster/maintenance/stop-check.ts';
import { refused } from '../../refused.ts';
import { temporaryMarks } from '../../services/records/temporary.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import type { ManagerContext } from '../../shared-context.ts';

const needGuests: readonly StepName[] = ['migration', 'snapshot', 'backup', 'load', 'drills'];

export function stepsOf(request: QualificationRequest): StepName[] {
  const { disruptive = false, pullPower, only, loadMs, networks = [] } = request;
  const allowed = { harmless: true, disruptive, power: pullPower !== undefined };
  const barred = only?.find((step) => !allowed[steps[step].level]);
  if (barred !== undefined) {
    const lack = barred === 'power' ? 'a host whose power is pulled' : 'a disruptive run';
    throw refused('only', `the step ${barred} needs ${lack}`);
  }
  const usual = allowed.power && !disruptive ? [] : stepNames;
  const chosen = new Set((only ?? usual).filter((step) => allowed[steps[step].level]));
  if (allowed.power) chosen.add('power');
  if (needGuests.some((step) => chosen.has(step))) chosen.add('guests');
  if (loadMs !== undefined && !chosen.has('load'))
    throw refused('loadMs', 'it applies only to the step load of a disruptive run');
  if (networks.length > 0 && !chosen.has('networks'))
    throw refused('networks', 'this run does not have the step networks');
  return stepNames.filter((step) => chosen.has(step));
}

/** The VMs that are not known to be off and idle, other than those of the run. HA may start a protected one at any moment. */
export function realVms(context: ManagerContext, run: string | null): Promise<VmInfo[]> {
  const { storage, views, clock } = context;
  const marks = temporaryMarks(storage);
  const isWorkedOn = (vm: VmId): boolean => {
    const lock = storage.vm(vm)?.lock;
    return (
      lock !== undefined &&
      (lock.holder !== null || storage.objects(vm).some(({ resync }) => resync !== null))
    );
  };
  const isReal = ({ id, power, protection }: VmInfo): boolean =>
    marks.get(id)?.task !== run &&
    (power !== 'off' || protection.status === 'protected' || isWorkedOn(id));
  return inSlices(
    clock,
    flatMapOf(views.eachInfo(), (vm) => (isReal(vm) ? [vm] : [])),
  );
}

const listOf = (vms: readonly VmInfo[]): string => namesText(vms.map(({ name }) => name).sort());

/** A drive that lies would damage the replicas and votes that are being written. */
export async function powerRefusal(
  context: ManagerContext,
  host: HostId,
  run: string | null,
): Promise<HoldfastError | null> {
  const { storage } = context;
  const usesHost = (vm: VmInfo): boolean =>
    vm.host === host ||
    (storage.vm(vm.id) === null ? [] : storage.objects(vm.id)).some(
      ({ voters, nextVoters, components, next }) =>
        [...voters, ...nextVoters].includes(host) ||
        [...components, ...next].some((it) => it.host === host),
    );
  const users = (await realVms(context, run)).filter(usesHost);
  if (users.length === 0) return null;
  const text = `The power test is refused, because ${host} has guests, replicas or votes of VMs that are busy or not off: ${listOf(users)}`;
  const hint = `Stop these VMs, and wait for their tasks and repairs. If the other hosts can hold their replicas and votes, you can instead run \`holdfast host maintenance on ${host} --evacuate-data\`.`;
  return new HoldfastError('conflict', text, { hint });
}

export async function assertPossible(
  context: ManagerContext,
  { disruptive, pullPower, networks = [] }: QualificationRequest,
): Promise<void> {
  const { self, storage, peers } = context;
  await storage.caughtUp();
  const rivals = await context.rivals.refusals({ kind: 'qualification' });
  if (rivals.length > 0) throw rivalRefusal(rivals);
  const bridges = new Set(context.hosts().flatMap((it) => it.capabilities?.bridges ?? []));
  const unknown = networks.find(({ bridge }) => !bridges.has(bridge));
  if (unknown) throw refused('networks', `no host has a bridge ${unknown.bridge}`);
  const vms = disruptive ? await realVms(context, null) : [];
  if (vms.length > 0) {
    const text = `A disruptive qualification is refused beside VMs that are busy or not off: ${listOf(vms)}`;
    throw new HoldfastError('conflict', text, {
      hint: 'Stop them and wait for their tasks, or run only the harmless steps.',
    });
  }
  if (pullPower === undefined) return;
  const host = findHost(context, pullPower);
  if (host === self) {
    const text = `${self} cannot test its own power: another host must note its writes`;
    const isAlone = context.members().length === 1;
    const hint = isAlone ? 'Add a second host.' : 'Run the command on another host.';
    throw new HoldfastError('conflict', text, { hint });
  }
  if (!peers.some((peer) => peer.isConnected(host)))
    throw new HoldfastError('unreachable', `${host} does not answer`);
  const refusal = await powerRefusal(context, host, null);
  if (refusal !== null) throw refusal;
}

export function rivalRefusal(reasons: readonly string[]): HoldfastError {
  const text = `The cluster cannot be qualified while ${reasons.join(', and ')}`;
  const hint = advise`Try again afterwards. ${action('GET /v1/tasks')} shows what is under way.`;
  return new HoldfastError('conflict', text, { hint });
}
