// The recycle bin: the mark in the record of a removed VM, and the steps into the bin and out of it. Each step is one
// change of that record. See docs/internals/protocols/recycle-bin.md.

import { HoldfastError } from '../errors.ts';
import { advise, type Hint, option } from '../facts/action.ts';
import type { Epoch } from '../ids.ts';
import { binPrefix, withoutBinPrefix } from '../names.ts';
import type { BinMark, NamespaceRecord } from '../record.ts';
import { namesText } from '../text/names-text.ts';

const dayMs = 86_400_000;

export const binLimits = {
  defaultKeepMs: 7 * dayMs,
  maxKeepMs: 365 * dayMs,
  /** Every host has each item's records in memory. */
  maxItems: 2000,
  /** A VM gets no item that makes its record larger, which leaves 64 KiB for any one change by a user. */
  maxRecordBytes: 160 * 1024,
} as const;

export const binItemKinds = ['vm', 'disk', 'restore', 'revert'] as const;

export type BinnedRecord = NamespaceRecord & { readonly binned: BinMark };

/** Whether the VM is in the bin, or is being purged from it. Nothing above the store sees such a VM. */
export function isBinned(record: NamespaceRecord | null): record is BinnedRecord {
  return record?.binned !== undefined;
}

/** Whether repair looks after the VM's objects. */
export function isKept({ lifecycle }: NamespaceRecord): boolean {
  return lifecycle === 'ready' || lifecycle === 'binned';
}

/** The refusal of a request that would lose data, and does not say `purge`. */
export function needsPurge(text: string, hint: string | Hint): HoldfastError {
  return new HoldfastError('conflict', text, { hint, details: { kind: 'needs-purge' } });
}

/** The refusal of a request whose data would skip the bin. `remedy` is a way to avoid that. */
export function cannotKeep(why: string, remedy?: string): HoldfastError {
  const purge = advise`To go ahead without an undo, add ${option('purge', '`--purge`')}.`;
  return needsPurge(
    `it could not be undone, because ${why}`,
    remedy ? advise`${remedy} ${purge}` : purge,
  );
}

export function unsettledSnapshot(): HoldfastError {
  const remedy = 'Try again when that is complete.';
  return cannotKeep("one of the VM's snapshots is being removed", remedy);
}

/** The refusal of a request that would destroy these items, the oldest first. */
export function itemsInTheWay(
  items: readonly { readonly id: string; readonly text: string }[],
): HoldfastError {
  const named = namesText(
    [...Map.groupBy(items, ({ text }) => text)].map(([text, alike]) =>
      alike.length === 1 ? text : `${text} (${alike.length} items)`,
    ),
    3,
  );
  const id = items[0]?.id ?? 'ITEM';
  return needsPurge(
    `it would destroy what the recycle bin keeps: ${named}`,
    advise`Bring that back first, or give it up with \`holdfast bin purge ${id}\`. ${option('purge', '`--purge`')} does the latter, where a command has it.`,
  );
}

/** Also for the errors of the API's clients. */
export function isPurgeNeeded(error: unknown): boolean {
  return (error as { details?: { kind?: string } } | null)?.details?.kind === 'needs-purge';
}

export function assertNotBinned(record: NamespaceRecord): void {
  if (isBinned(record))
    throw new HoldfastError('unknown-vm', `VM ${nameInBin(record)} was removed`);
}

/** No VM has a colon in its name, so the name is free. */
export function asBinned(record: NamespaceRecord, binned: BinMark): BinnedRecord {
  return { ...record, name: binPrefix + record.name, lifecycle: 'binned', binned };
}

export function asRestored(record: BinnedRecord): NamespaceRecord {
  const { binned: _, ...rest } = record;
  return { ...rest, name: nameInBin(record), lifecycle: 'ready' };
}

export function nameInBin({ name }: BinnedRecord): string {
  return withoutBinPrefix(name);
}

/** Throws unless the record is still that of this removal. */
export function assertItem(record: NamespaceRecord, epoch: Epoch): asserts record is BinnedRecord {
  if (record.binned?.epoch === epoch) return;
  const name = isBinned(record) ? nameInBin(record) : record.name;
  throw new HoldfastError('unknown-item', `VM ${name} has left the recycle bin meanwhile`);
}

export interface Weighed {
  readonly project: string | undefined;
  readonly atMs: number;
  readonly weight: number;
}

interface Holding<Item> {
  held: number;
  readonly newestFirst: Item[];
}

function goesBefore(a: Holding<Weighed>, b: Holding<Weighed>): boolean {
  const oldest = ({ newestFirst }: Holding<Weighed>) => newestFirst.at(-1)?.atMs ?? 0;
  return a.held === b.held ? oldest(a) < oldest(b) : a.held > b.held;
}

/** The items that give way for this much weight: each is the oldest of the project that holds most by then. */
export function givingWay<Item extends Weighed>(items: readonly Item[], weight: number): Item[] {
  const projects = new Map<string | undefined, Holding<Item>>();
  for (const item of items.toSorted((a, b) => b.atMs - a.atMs)) {
    const project = projects.get(item.project) ?? { held: 0, newestFirst: [] };
    project.held += item.weight;
    project.newestFirst.push(item);
    projects.set(item.project, project);
  }
  const chosen: Item[] = [];
  for (let left = weight; left > 0 && projects.size > 0;) {
    const [name, most] = [...projects].reduce((a, b) => (goesBefore(b[1], a[1]) ? b : a));
    const item = most.newestFirst.pop() as Item;
    if (most.newestFirst.length === 0) projects.delete(name);
    most.held -= item.weight;
    left -= item.weight;
    chosen.push(item);
  }
  return chosen;
}
