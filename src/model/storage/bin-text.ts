// What the command line, the web UI and the events say about the recycle bin.

import { formatDuration } from '../quantities.ts';
import { counted } from '../text/counted.ts';
import { type DiskItem } from './disk-move.ts';
import { binLimits } from './recycle-bin.ts';

const dayMs = 86_400_000;

export function keepTimeText(keepMs: number): string {
  return keepMs % dayMs === 0 ? counted(keepMs / dayMs, 'day') : formatDuration(keepMs);
}

export function keepText(keepMs: number): string {
  if (keepMs === 0) return 'The recycle bin is off, so a removal deletes the data at once';
  return `Removed VMs and disks stay in the recycle bin for ${keepTimeText(keepMs)}, while there is room`;
}

export function settingText({ keepMs, isOn }: { keepMs: number; isOn: boolean }): string {
  if (isOn || keepMs === 0) return keepText(keepMs);
  return 'The recycle bin is off until the upgrade of the cluster is finished';
}

/** Such as "stays in the recycle bin for 7 days"; null if nothing is kept. */
export function stayText({ keepMs }: { readonly keepMs: number | null }): string | null {
  if (!keepMs) return null;
  return `stays in the recycle bin for ${keepTimeText(keepMs)}, while there is room`;
}

/** For a cluster that has just reached the bin's feature level. */
export const binNewsText = `From now on, the data of a removed VM, and of a removed or replaced disk, stays in a recycle bin for ${keepTimeText(binLimits.defaultKeepMs)}. \`--purge\` deletes it at once, and \`holdfast bin keep 0\` turns the bin off`;

/** Names an item in a sentence. Its name is `VM` or `VM/DISK`. */
export function itemText({ kind, name }: { readonly kind: string; readonly name: string }): string {
  if (kind === 'vm') return `VM ${name}`;
  return kind === 'disk' ? `disk ${name}` : `the state of VM ${name} before a ${kind}`;
}

export function diskItemName(item: DiskItem, vm: string): string {
  return item.kind === 'disk' ? `${vm}/${item.disk.name}` : vm;
}

/** For `itemsInTheWay`. */
export function namedItem(item: DiskItem, vm: string) {
  return { id: item.mark.id, text: itemText({ kind: item.kind, name: diskItemName(item, vm) }) };
}

/** Begins a sentence. */
export function diskItemText(item: DiskItem, vm: string): string {
  const { text } = namedItem(item, vm);
  return text.charAt(0).toUpperCase() + text.slice(1);
}

/** What has come back, without a full stop. */
export function restoredText(it: { kind: string; name: string; disk?: string }): string {
  if (it.kind === 'vm') return `Restored VM ${it.name}`;
  if (it.kind === 'disk') return `Restored ${it.disk} of VM ${it.name}`;
  return `VM ${it.name} has its disks and snapshots from before the ${it.kind}`;
}
