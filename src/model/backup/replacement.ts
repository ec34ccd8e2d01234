// The edit of a VM's definition that gives it the disks of a backup. It deletes no disk that the backup lacks.

import { HoldfastError } from '../errors.ts';
import { action, advise, option } from '../facts/action.ts';
import { coveredDisks, withoutSnapshots } from '../snapshots/chain.ts';
import { assertNotSuspended } from '../snapshots/saved-memory.ts';
import { withAddedDisk } from '../storage/disk-list.ts';
import { type Instance, withInstance } from '../vm/cloud-init.ts';
import { withLabelsYielded } from '../vm/device-labels/labels.ts';
import { type FirmwareSettings, firmwareSettingsOf, isFirmwareState } from '../vm/firmware.ts';
import { withNextGeneration } from '../vm/generation.ts';
import { assertReplaceable } from '../vm/settings/removal-lock.ts';
import { type DiskSpec, hardDisks, type VmSpec } from '../vm/vm.ts';

/** The disks, and the settings without which they would not boot. */
export interface Replacement extends FirmwareSettings, Pick<VmSpec, 'boot' | 'disks'> {
  readonly removesSnapshots: boolean;
  /** Present if cloud-init has set the disks up for another VM. */
  readonly instance?: Instance;
}

/** The hard disks of the VM that keep their content. */
export function keptDisks(spec: VmSpec, { disks }: Replacement): string[] {
  return coveredDisks(spec)
    .map(({ name }) => name)
    .filter((name) => !disks.some((disk) => disk.name === name));
}

/** Throws if the VM is locked or suspended, or its snapshots are in the way. */
export function withReplacedDisks(before: VmSpec, replacement: Replacement): VmSpec {
  assertMayReplaceDisks(before);
  assertSnapshotsMayGo(before, replacement);
  assertSameLabels(before, replacement);
  const replaced = replacement.disks.reduce(withDisk, withoutSnapshots(before));
  const { firmware: _firmware, secureBoot: _secure, tpm: _tpm, bootOrder, ...rest } = replaced;
  // The built-in guest would overwrite a first disk that is not its own.
  const isFirstKept = hardDisks(replaced.disks)[0] !== replacement.disks[0];
  const boot = isFirstKept ? before.boot : replacement.boot;
  const spec = {
    ...withInstance(rest, isFirstKept ? undefined : replacement.instance),
    ...firmwareSettingsOf(replacement),
    boot,
    ...(boot === 'disk' && bootOrder && { bootOrder }),
  };
  return spec.generation === undefined ? spec : withNextGeneration(spec);
}

/** Throws what would refuse every replacement. */
export function assertMayReplaceDisks(spec: VmSpec): void {
  assertReplaceable(spec, 'a restore');
  assertNotSuspended(spec);
}

/** In the place of the disk of its name, if there is one. */
export function withDisk(before: VmSpec, disk: DiskSpec): VmSpec {
  const spec = { ...before, disks: withLabelsYielded(before.disks, [disk]) };
  const index = spec.disks.findIndex(({ name }) => name === disk.name);
  if (index >= 0) return { ...spec, disks: spec.disks.with(index, disk) };
  return isFirmwareState(disk)
    ? { ...spec, disks: [...spec.disks, disk] }
    : withAddedDisk(spec, disk);
}

/** A disk with another label may have got the name of one that was removed, and the backup then lacks its data. */
function assertSameLabels({ name: vm, disks }: VmSpec, replacement: Replacement): void {
  for (const { name, label } of replacement.disks) {
    const own = hardDisks(disks).find((disk) => disk.name === name)?.label;
    if (own === undefined || label === undefined || own === label) continue;
    const text = `${name} of VM ${vm} has the label "${own}", and that of the backup "${label}"`;
    const hint = `Restore into a new VM. To overwrite the disk, first run \`holdfast disk set ${vm}/${name} --label none\`.`;
    throw new HoldfastError('conflict', text, { hint });
  }
}

function assertSnapshotsMayGo(spec: VmSpec, replacement: Replacement): void {
  const { name, snapshots = [] } = spec;
  if (snapshots.length === 0) return;
  const names = snapshots.map((one) => one.name).join(', ');
  // The layers of a disk that stays have to be merged, which one commit cannot do.
  const [kept] = keptDisks(spec, replacement);
  if (kept !== undefined) {
    const text = `VM ${name} has snapshots (${names}), and a ${kept} that is not in the backup`;
    const hint = advise`Remove the snapshots first, with ${action('DELETE /v1/vms/:vm/snapshots/:snapshot', { vm: name, snapshot: undefined })}, or restore into a new VM.`;
    throw new HoldfastError('conflict', text, { hint });
  }
  if (replacement.removesSnapshots) return;
  const text = `Replacing the disks of VM ${name} would remove its snapshots (${names})`;
  const hint = advise`To accept that, add ${option('removeSnapshots', '`--remove-snapshots`')}. Or restore into a new VM.`;
  throw new HoldfastError('conflict', text, { hint });
}
