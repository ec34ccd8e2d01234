// A live restore over a VM's disks. The former disks are set aside until the restore has ended, so that a cancellation can give
// them back. See docs/internals/protocols/live-restore.md.

import { HoldfastError } from '../errors.ts';
import { deviceDisks, isSnapshotPart, withoutSnapshots } from '../snapshots/chain.ts';
import type { FormerSettings } from '../storage/disk-move.ts';
import { instanceOf, withInstance } from '../vm/cloud-init.ts';
import { withLabelsYielded } from '../vm/device-labels/labels.ts';
import { firmwareSettingsOf } from '../vm/firmware.ts';
import { withNextGeneration } from '../vm/generation.ts';
import { withoutPlace } from '../vm/hardware.ts';
import { assertReplaceable } from '../vm/settings/removal-lock.ts';
import { liveRestoreOf } from '../vm/snapshot.ts';
import { type DiskSpec, hardDisks, type VmSpec } from '../vm/vm.ts';
import { withDisk } from './replacement.ts';

/** `leaving`: the disks that the restore sets aside. */
export function formerSettingsOf(spec: VmSpec, leaving: readonly DiskSpec[]): FormerSettings {
  const { boot, bootOrder, snapshots, cloudInit } = spec;
  return {
    ...firmwareSettingsOf(spec),
    boot,
    disks: leaving,
    ...(bootOrder && { bootOrder }),
    ...(snapshots && { snapshots }),
    ...(cloudInit && { instance: instanceOf(cloudInit) }),
  };
}

/** The restored disks go, with what the guest has written to them. */
export function assertMayReturn(spec: VmSpec): void {
  assertReplaceable(spec, 'cancelling its restore');
}

/** Gives up the live restore that has the snapshot with this id. Other disks and settings stay as they are now. */
export function withFormerDisks(before: VmSpec, snapshot: number, former: FormerSettings): VmSpec {
  const replaced = liveRestoreOf(before)?.replaces;
  if (replaced === undefined || before.snapshots?.[0]?.id !== snapshot)
    throw new HoldfastError('conflict', 'it has ended meanwhile');
  assertMayReturn(before);
  return withDisksBack(before, replaced, former);
}

/** The VM loses its snapshots, and the disks with the names in `replaced` or in `former`. */
export function withDisksBack(
  before: VmSpec,
  replaced: readonly string[],
  former: FormerSettings,
): VmSpec {
  const devices = deviceDisks(former.disks);
  const leaving = [...replaced, ...former.disks.map(({ name }) => name)];
  const added = leaving.filter((name) => !devices.some((disk) => disk.name === name));
  const swapped = withLabelsYielded(deviceDisks(before.disks), hardDisks(devices)).flatMap(
    (disk) =>
      leaving.includes(disk.name) ? devices.filter(({ name }) => name === disk.name) : disk,
  );
  const missing = devices.filter((disk) => !swapped.includes(disk));
  const { disks, hardware } = missing.reduce(withDisk, {
    ...withoutSnapshots(before),
    disks: swapped,
  });
  const { firmware: _, secureBoot: __, tpm: ___, snapshots: ____, bootOrder, ...rest } = before;
  const isPresent = (device: string): boolean =>
    !/^(disk|nic)\d/.test(device) ||
    [...disks, ...(before.nics ?? [])].some(({ name }) => name === device);
  const order = former.boot === 'disk' ? (bootOrder ?? former.bootOrder ?? []) : [];
  const spec = {
    ...withInstance(rest, former.instance),
    ...firmwareSettingsOf(former),
    boot: former.boot,
    disks: [...disks, ...former.disks.filter(isSnapshotPart)],
    ...(former.snapshots && { snapshots: former.snapshots }),
    ...(order.some(isPresent) && { bootOrder: order.filter(isPresent) }),
    ...(hardware && { hardware: added.reduce(withoutPlace, hardware) }),
  };
  return spec.generation === undefined ? spec : withNextGeneration(spec);
}
