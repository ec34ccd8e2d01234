// Growing a disk: the request, and what the VM's record says meanwhile. See docs/internals/protocols/disk-resize.md.

import { HoldfastError } from '../errors.ts';
import type { JsonValue } from '../json.ts';
import { limits } from '../limits.ts';
import { formatSize } from '../quantities.ts';

/** Key in the runner's metadata. */
export const diskResizeKey = 'diskResize';

/** The new size, or what to add to the present one. */
export type SizeChange = { readonly sizeBytes: number } | { readonly addBytes: number };

export function sizeChangeOf({
  sizeBytes,
  addBytes,
}: {
  readonly sizeBytes?: number;
  readonly addBytes?: number;
}): SizeChange {
  if (sizeBytes !== undefined && addBytes === undefined) return { sizeBytes };
  if (addBytes !== undefined && sizeBytes === undefined) return { addBytes };
  throw new HoldfastError('bad-request', 'expected either sizeBytes or addBytes');
}

/** The size that `disk`, such as `web/disk0`, gets. Throws if it cannot have that. */
export function grownSize(disk: string, fromBytes: number, change: SizeChange): number {
  const { blockBytes, maxDiskBytes } = limits;
  const exact = 'addBytes' in change ? fromBytes + change.addBytes : change.sizeBytes;
  if (exact === fromBytes) return exact;
  const sizeBytes = Math.ceil(exact / blockBytes) * blockBytes;
  if (sizeBytes >= fromBytes && sizeBytes <= maxDiskBytes) return sizeBytes;
  const problem =
    sizeBytes < fromBytes
      ? `it has ${formatSize(fromBytes)}, and a disk cannot shrink to ${formatSize(exact)}`
      : `a disk has at most ${formatSize(maxDiskBytes)}`;
  const details = { kind: 'invalid-field', path: Object.keys(change), problem } as const;
  throw new HoldfastError('bad-request', `Cannot resize ${disk}: ${problem}`, {
    hint: '',
    details,
  });
}

/** This disk may be larger than the VM's definition says, and than its guest knows. */
export type PendingResize = {
  readonly disk: string;
  /** The Ceph client that may have a resize on its way. */
  readonly client?: string;
  /** Only for a disk with layers: the size that its top layer is to get. */
  readonly sizeBytes?: number;
};

export function readPendingResize(value: JsonValue | undefined): PendingResize | null {
  return typeof (value as PendingResize | null | undefined)?.disk === 'string'
    ? (value as PendingResize)
    : null;
}
