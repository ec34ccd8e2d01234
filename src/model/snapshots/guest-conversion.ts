// What the conversion of a guest to virtio requires of a VM's definition, and what it changes there.

import { HoldfastError } from '../errors.ts';
import { action, advise } from '../facts/action.ts';
import { addressProblem, type StaticAddress } from '../vm/cloud-init.ts';
import { withDiskSettings } from '../vm/disk-settings.ts';
import { hardDisks, isScratch, rbdDisks, type VmSpec } from '../vm/vm.ts';
import { assertNotReverting, coveredDisks } from './chain.ts';
import { assertMaySnapshot } from './edits.ts';

export interface GuestDrivers {
  /** The guest can boot from virtio-blk. */
  readonly virtioDisks: boolean;
  readonly virtioCards: boolean;
}

/** The addresses that a Windows guest sets at its first boot, by the name of the card. */
export type StaticIp = Readonly<Record<string, StaticAddress>>;

/** `cards` are the names of the VM's cards. */
export function assertStaticIp(
  vm: string,
  cards: readonly string[],
  staticIp: StaticIp = {},
): void {
  for (const [card, address] of Object.entries(staticIp)) {
    const problem = cards.includes(card) ? addressProblem(address) : 'it has no such card';
    if (problem === null) continue;
    const text = `VM ${vm} cannot get the static address of ${card}: ${problem}`;
    throw new HoldfastError('bad-request', text, { hint: '' });
  }
}

export function assertConvertible(spec: VmSpec): void {
  assertNotReverting(spec);
  assertMaySnapshot(spec, undefined);
  // The old VM may be running on it again, and is the user's way back.
  const disk = rbdDisks(spec.disks).find(({ adopted }) => adopted)?.name;
  if (disk !== undefined) {
    const hint = advise`Give it a copy first: ${action('POST /v1/vms/:vm/disks/:disk/move', { vm: spec.name, disk })}.`;
    throw new HoldfastError(
      'bad-request',
      `VM ${spec.name} cannot be converted: its ${disk} is an adopted image`,
      { hint },
    );
  }
  const refusal = (why: string) =>
    new HoldfastError('bad-request', `VM ${spec.name} cannot be converted: ${why}`, { hint: '' });
  const { length } = coveredDisks(spec);
  if (length === 0) throw refusal('it has no hard disk');
  // The converter does not get scratch disks, and names the others by their position: /dev/vda, /dev/vdb.
  const scratch = hardDisks(spec.disks).slice(0, length).find(isScratch);
  if (scratch) throw refusal(`its scratch disk ${scratch.name} comes before another disk`);
}

/** `before-convert`, `before-convert-2` and so on. */
export function conversionSnapshotName({ snapshots = [] }: VmSpec): string {
  for (let number = 1; ; number += 1) {
    const name = number === 1 ? 'before-convert' : `before-convert-${number}`;
    if (!snapshots.some((one) => one.name === name)) return name;
  }
}

/** Disks on virtio-scsi change too, because the guest's fstab now names virtio-blk devices. */
export function withVirtio(spec: VmSpec, { virtioDisks, virtioCards }: GuestDrivers): VmSpec {
  const changing = virtioDisks ? coveredDisks(spec) : [];
  const disks = spec.disks.map((disk) =>
    changing.includes(disk) ? withDiskSettings(disk, { ...disk, bus: 'virtio' }) : disk,
  );
  const nics = virtioCards && spec.nics?.map((nic) => ({ ...nic, model: 'virtio' as const }));
  const imported = spec.imported && { ...spec.imported, awaitsConversion: false };
  return { ...spec, disks, ...(nics && { nics }), ...(imported && { imported }) };
}
