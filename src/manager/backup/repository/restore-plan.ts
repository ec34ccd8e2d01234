// The definition of a restored VM: that of the backup, without what this cluster cannot offer.

import type { HaHostView } from '../../../ha/api.ts';
import type { BackupDetail } from '../../../model/backup/backup.ts';
import { cpuChoiceOf } from '../../../model/cpu/cpu.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { backingOf, namedStorageOf } from '../../../model/storage/backing.ts';
import { builtInStorage } from '../../../model/storage/storage.ts';
import { unmetText } from '../../../model/vm/capabilities.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import type { RestoreRequestBody } from '../../../schema/backup/backups.ts';
import type { RequestCheck } from '../../../schema/vm/vm-request-check.ts';
import { withAddresses } from '../../cards/copies.ts';
import { planCopy, type VmCopy } from '../../clone/vm-copy.ts';
import type { HostContext } from '../../context/host.ts';
import {
  type DeviceCount,
  deviceCounts,
  type PoolMapping,
  withKnownPools,
} from '../../pools/copies.ts';
import type { VmRequest } from '../../requests.ts';
import { withOfferedHardware } from '../../vm/hardware.ts';
import { refused } from '../../vm/refused.ts';

const maxNoteLength = 200;

export interface Destination {
  readonly hosts: readonly Pick<HaHostView, 'host' | 'offer'>[];
  readonly hasStorage: (name: string) => boolean;
  readonly countDevices: DeviceCount;
  readonly pools?: PoolMapping | undefined;
}

export function destinationOf({
  ha,
  runner,
  settings,
}: Pick<HostContext, 'ha' | 'runner' | 'settings'>): Destination {
  return {
    hosts: ha.hosts(),
    hasStorage: (name) => !runner.cephPools.isUndefined(name),
    countDevices: deviceCounts(settings),
  };
}

export function planRestore(
  { backup, definition }: BackupDetail,
  wanted: RestoreRequestBody,
  { hosts, hasStorage, countDevices, pools }: Destination,
  check: RequestCheck,
): VmCopy {
  const { name = backup.vmName, storage, policy, bridge, allowDegraded } = wanted;
  if (policy !== undefined && (storage ?? builtInStorage) !== builtInStorage) {
    throw refused('policy', `only ${builtInStorage} has policies`);
  }
  const source = { vm: backup.vm, spec: definition as unknown as VmSpec, disks: backup.disks };
  const { identity = 'keep' } = wanted;
  const copy = planCopy(source, { name, identity, storage, policy, hasStorage });
  const problem = check(copy.request);
  if (problem !== null) {
    const text = `The definition in backup ${backup.id} is invalid: ${problem}`;
    throw new HoldfastError('bad-request', text, { hint: 'A newer release may have written it.' });
  }
  const notes = storageNotes(source.spec, copy, wanted, hasStorage);
  const offers = hosts.flatMap(({ offer }) => offer ?? []);
  let request = withOfferedHardware(
    withKnownHosts(
      withKnownPools(copy.request, countDevices, notes, wanted.pools ?? pools),
      hosts,
      notes,
    ),
    offers,
    (what, value) => notes.push(`It has the default ${what}, because no host offers ${value}`),
  );
  const { cpuModel } = request;
  const unmet =
    cpuModel &&
    unmetText(
      cpuChoiceOf({ ...request, cpuModel }),
      hosts.filter(({ offer }) => offer),
    );
  if (unmet) notes.push(`It cannot run on every host: ${unmet}`);
  if (wanted.project !== undefined && wanted.project !== request.project) {
    const { after, ...rest } = withoutGroups(request, notes);
    if (after !== undefined) notes.push('It starts after no other VM, because its project differs');
    request = rest;
  }
  if (identity === 'new') request = withoutGroups(request, notes);
  const nics = withAddresses(request.nics, copy.layout.nics, wanted.addresses).map((nic) =>
    nic.bridge && bridge ? { ...nic, bridge } : nic,
  );
  return {
    ...copy,
    request: {
      ...request,
      nics,
      ...(wanted.project && { project: wanted.project }),
      ...(allowDegraded === true && { allowDegraded }),
    },
    notes: [...notes, ...copy.notes],
  };
}

/** Names the disks that leave the place where they were, without the user's wish. */
function storageNotes(
  { disks }: VmSpec,
  { layout }: VmCopy,
  { storage, policy }: RestoreRequestBody,
  hasStorage: Destination['hasStorage'],
): string[] {
  return disks
    .filter(({ name }) => layout.disks.includes(name))
    .flatMap((disk) => {
      const { external } = backingOf(disk);
      if (external)
        return `Its ${disk.name} is an ordinary disk, and not the ${external.noun} ${external.name}`;
      const former = namedStorageOf(disk);
      if (former === undefined || (storage ?? policy) !== undefined || hasStorage(former))
        return [];
      return `Its ${disk.name} is in the default storage, because there is no ${former}`;
    })
    .map((note) => note.slice(0, maxNoteLength));
}

function withKnownHosts(
  request: VmRequest,
  hosts: Destination['hosts'],
  notes: string[],
): VmRequest {
  const { affinity, ...rest } = request;
  const unknown = affinity?.hosts.find((name) => !hosts.some(({ host }) => host === name));
  if (unknown === undefined) return request;
  notes.push(`It has no host affinity, because there is no host ${unknown}`);
  return rest;
}

/** A second instance must not take a host that the original needs. */
function withoutGroups(request: VmRequest, notes: string[]): VmRequest {
  const { separate, separateRequired: _, together, ...rest } = request;
  if ((separate ?? together) === undefined) return request;
  notes.push("It is not in the original's anti-affinity and `together` groups");
  return rest;
}
