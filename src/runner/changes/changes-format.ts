// The format of a file of changes: sealed JSON that has, for each backup and each disk, the runs of changed clusters.

import { seal, unseal } from '../../model/primitives/seal.ts';
import { clusterBytes } from '../../ports/capture/copy-before-write.ts';
import type { Work } from '../../ports/slices.ts';
import { ClusterSet } from './cluster-set.ts';

export interface DiskChanges {
  /** The id of a backup. */
  readonly since: string;
  readonly disk: string;
  readonly sizeBytes: number;
  readonly clusters: ClusterSet;
}

/** `runs` are numbers of clusters in base 36, with commas between: unchanged, changed, unchanged, and so on. Each string
 * covers `pageBytes` of the disk, and lacks its last unchanged run. */
type Stored = Omit<DiskChanges, 'clusters'> & { readonly runs: readonly string[] };

const format = 1;
const pageBytes = 2 ** 30;
/** It has to fit into one message, and its checksum is computed in one step. That is about four million runs. */
const maxFileBytes = 16 * 2 ** 20;

/** Null: there are too many changes. */
export function* encodeChanges(all: readonly DiskChanges[], label: string): Work<string | null> {
  const disks: Stored[] = [];
  let bytes = 0;
  for (const { since, disk, sizeBytes, clusters } of all) {
    const runs: string[] = [];
    for (let start = 0; start < sizeBytes; start += pageBytes) {
      const page = encodePage(clusters, start, Math.min(start + pageBytes, sizeBytes));
      runs.push(page);
      bytes += page.length + 3;
      if (bytes > maxFileBytes) return null;
      yield;
    }
    disks.push({ since, disk, sizeBytes, runs });
  }
  return seal(`${JSON.stringify({ format, disks })}\n`, label, 0);
}

function encodePage(clusters: ClusterSet, start: number, end: number): string {
  const counts: number[] = [];
  for (let at = start; at < end;) {
    const { length, isSet } = clusters.runAt(at, end - at);
    if (isSet && at === start) counts.push(0);
    at += length;
    if (isSet || at < end) counts.push(Math.ceil(length / clusterBytes));
  }
  return counts.map((count) => count.toString(36)).join();
}

export function isIntact(text: string | null, label: string): text is string {
  return unseal(text, label).kind === 'sealed';
}

/** Null: the file is damaged, is another one, or has an unknown format. */
export function* decodeChanges(text: string | null, label: string): Work<DiskChanges[] | null> {
  const { kind, content } = unseal(text, label);
  if (kind !== 'sealed') return null;
  const file = JSON.parse(content) as { format: number; disks: readonly Stored[] };
  if (file.format !== format) return null;
  const all: DiskChanges[] = [];
  for (const { runs, ...identity } of file.disks) {
    const clusters = new ClusterSet(identity.sizeBytes);
    for (const [page, counts] of runs.entries()) {
      if (counts === '') continue;
      let at = page * pageBytes;
      for (const [index, count] of counts.split(',').entries()) {
        const length = Number.parseInt(count, 36) * clusterBytes;
        if (index % 2 === 1) clusters.add(at, length);
        at += length;
      }
      yield;
    }
    all.push({ ...identity, clusters });
  }
  return all;
}
