// Chooses what the next transaction loads. A transaction is small, and the guests with the least to load go first, so one
// guest's rules hold up those of another for one transaction at most.

import { isOfPolicy } from './firewall.ts';
import type { TableContent, TableObject } from './table.ts';

/** Of a transaction's rules as text. Only a single chain can be larger. */
const batchBytes = 256 * 1024;
const bytesPerLine = 64;

interface Load {
  readonly ports: { readonly content: TableContent };
  /** A transaction with it has failed, so it shares none with others. */
  readonly isSuspect?: boolean;
}

/** Whole loads, or a part of one that is too large for a transaction. The part includes what is loaded already, which must
 * stay even if the other guests that have it leave. */
export interface Batch<One> {
  readonly loads: readonly One[];
  readonly part?: TableContent;
}

type Entry = readonly [key: string, object: TableObject];

function bytesOf(entries: readonly Entry[]): number {
  let bytes = 0;
  for (const [, object] of entries)
    for (const line of object.kind === 'chain' ? object.rules : [''])
      bytes += line.length + bytesPerLine;
  return bytes;
}

function nextPart({ ports }: Load, loaded: TableContent): TableContent {
  const part = new Map<string, TableObject>();
  let bytes = 0;
  for (const [key, object] of ports.content) {
    if (!isOfPolicy(object)) continue;
    const isFirst = bytes === 0;
    if (!loaded.has(key)) bytes += bytesOf([[key, object]]);
    if (loaded.has(key) || isFirst || bytes <= batchBytes) part.set(key, object);
  }
  return part;
}

/** `waiting` has one load for each guest at most. */
export function nextBatch<One extends Load>(
  waiting: readonly One[],
  loaded: TableContent,
): Batch<One> {
  const missing = waiting
    .map((load) => {
      const entries = [...load.ports.content].filter(
        ([key, object]) => !(isOfPolicy(object) && loaded.has(key)),
      );
      return { load, entries, bytes: bytesOf(entries) };
    })
    .sort((a, b) => a.bytes - b.bytes);
  const [least] = missing;
  if (least === undefined) return { loads: [] };
  if (least.bytes > batchBytes && least.entries.some(([, object]) => isOfPolicy(object)))
    return { loads: [least.load], part: nextPart(least.load, loaded) };
  if (least.load.isSuspect) return { loads: [least.load] };
  const loads: One[] = [];
  const taken = new Set<string>();
  let bytes = 0;
  for (const { load, entries } of missing.filter((one) => !one.load.isSuspect)) {
    bytes += bytesOf(entries.filter(([key]) => !taken.has(key)));
    if (bytes > batchBytes && loads.length > 0) break;
    for (const [key] of entries) taken.add(key);
    loads.push(load);
  }
  return { loads };
}
