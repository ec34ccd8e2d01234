// The labels of a VM's disks and network cards. A name such as `disk1` is given again after a removal, and a position in a
// definition shifts. A label is chosen by the user, and stays with its device through moves, backups and clones.

import { HoldfastError } from '../../errors.ts';

export const deviceLabelRule = {
  pattern: '^[A-Za-z][\\w.-]{0,254}$',
  syntax: 'a letter, then letters, digits and _ . -',
} as const;

export interface Labelled {
  readonly label?: string;
}

interface Devices {
  readonly disks: readonly Labelled[];
  readonly nics?: readonly Labelled[];
}

export const isDeviceLabel = (text: string): boolean =>
  new RegExp(deviceLabelRule.pattern).test(text);

export function withoutLabel<Device extends Labelled>({ label: _, ...device }: Device): Device {
  return device as Device;
}

export function withoutDeviceLabels<Vm extends Devices>(vm: Vm): Vm {
  const { disks, nics } = vm;
  return { ...vm, disks: disks.map(withoutLabel), ...(nics && { nics: nics.map(withoutLabel) }) };
}

/** A label belongs to a disk's content, so the disks that come back from a backup or a snapshot take theirs from the others. */
export function withLabelsYielded<Disk extends Labelled>(
  disks: readonly Disk[],
  returning: readonly Disk[],
): Disk[] {
  return disks.map((disk) => {
    const owner = returning.find(({ label }) => label !== undefined && label === disk.label);
    return owner === undefined || owner === disk ? disk : withoutLabel(disk);
  });
}

export function assertDistinctLabels(kind: 'disks' | 'nics', devices: readonly Labelled[]): void {
  const labels = devices.flatMap(({ label }) => label ?? []);
  const twice = labels.find((label, index) => labels.indexOf(label) < index);
  if (twice === undefined) return;
  const problem = `two ${kind === 'nics' ? 'network cards' : kind} have the label "${twice}"`;
  const details = { kind: 'invalid-field', path: [kind], problem } as const;
  throw new HoldfastError('bad-request', `${kind}: ${problem}`, { details });
}

/** For each entry, the disk that it means: that with its label, or else the next one that no entry names. */
export function matchDisks<Disk extends Labelled>(
  disks: readonly Disk[],
  entries: readonly Labelled[],
): (Disk | undefined)[] {
  const named = entries.map(({ label }) => disks.find((it) => label && it.label === label));
  const others = disks.filter((disk) => !named.includes(disk));
  return named.map((disk, index) => {
    if (disk !== undefined) return disk;
    const isOther = (entries[index]?.label && others[0]?.label) !== undefined;
    return isOther ? undefined : others.shift();
  });
}
