// What a drive holds, in a few words, so that nobody erases another system's data by mistake. It comes from the signatures
// that udev has read, and is only shown: store-search.ts decides what may be erased.

import { run } from '../tools.ts';

/** A drive or a partition, as lsblk lists it. */
export interface Part {
  readonly name: string;
  readonly type: string;
  readonly fstype?: string | null;
  readonly parttype?: string | null;
}

/** By blkid's names and by GPT's partition types. Other formats keep blkid's name. The data of VMs comes first. */
const formats: readonly (readonly [pattern: RegExp, word: string])[] = [
  [/^(VMFS|aa31e02a-400f-11db-)/, 'VMFS'],
  [/^(381cfccc-7288-11e0-|77719a0c-a4a0-11e3-)/, 'vSAN'],
  [/^(ceph_|4fbd7e29-9d25-41b8-|45b0969e-9b03-4f30-)/, 'Ceph'],
  [/^zfs_member$/, 'ZFS'],
  [/^LVM2_member$/, 'LVM'],
  [/^crypto_LUKS$/, 'LUKS'],
  [/_raid_member$/, 'RAID'],
];

const wordOf = (signature: string | null | undefined): string | undefined =>
  formats.find(([pattern]) => pattern.test(signature ?? ''))?.[1];

/** Ceph keeps its OSDs in logical volumes, which the installer does not start, and so udev has not read. */
async function hasOsd(volume: string): Promise<boolean> {
  const options = ['--readonly', '--devices', volume, '--noheadings', '-o', 'lv_tags'];
  return (await run('pvs', ...options).catch(() => '')).includes('ceph.osd_id=');
}

export async function contentsOf(parts: readonly Part[]): Promise<string[]> {
  const words = new Set<string>();
  for (const { name, fstype, parttype } of parts) {
    const isOsd = fstype === 'LVM2_member' && (await hasOsd(name));
    const word = isOsd ? 'Ceph' : (wordOf(parttype) ?? wordOf(fstype) ?? fstype);
    if (word) words.add(word);
  }
  if (words.size === 0 && parts.some(({ type }) => type === 'part')) return ['partitions'];
  const first = formats.map(([, word]) => word).filter((word) => words.has(word));
  return [...new Set([...first, ...words])];
}
