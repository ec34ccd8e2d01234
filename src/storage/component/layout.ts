// Where the parts of a component lie in its files. docs/internals/protocols/checksums.md, "The files of a replica".

import { inBlocks, limits } from '../../model/limits.ts';
import { crc32 } from '../../model/primitives/crc32.ts';
import { pageSpanBytes } from '../block/entries.ts';
import { type ComponentMeta, type LogArea, slotBytes } from './meta.ts';

const { blockBytes } = limits;
const mebibyte = 1024 * 1024;

export const headerPath = (component: string): string => `components/${component}.head`;
export const dataPath = (component: string): string => `components/${component}.data`;
export const ringPath = (component: string): string => `components/${component}.ring`;
/** A new `.head` file, until it is complete. */
export const draftPath = (component: string): string => `components/${component}.draft`;

/** All files that a component can have. It exists while its header does, so that is the last to arrive and the first to go.
 * `componentsOn` knows their endings too. */
export const componentPaths = (component: string): string[] =>
  [dataPath, ringPath, draftPath, headerPath].map((path) => path(component));

/** Each part of the `.head` file begins beyond the end of the one before in the largest disk. The file is sparse. */
export const bitmapOffset = 2 * slotBytes;
export const summaryOffset = 16 * mebibyte;
export const pieceLogOffset = { 1: 8 * mebibyte, 2: 80 * mebibyte } as const;

export const tablePages = (sizeBytes: number): number => Math.ceil(sizeBytes / pageSpanBytes);
export const summaryBytes = (sizeBytes: number): number => inBlocks(4 * tablePages(sizeBytes));

/** The data and its table, which follows it. */
export function contentBytes(sizeBytes: number): number {
  return inBlocks(sizeBytes) + tablePages(sizeBytes) * blockBytes;
}

/** The offset of a page of the table, in the view that `inUsualLayout` gives. */
export function tableOffset(sizeBytes: number, index: number): number {
  return inBlocks(sizeBytes) + index * blockBytes;
}

/** The length of the `.data` file at this size. */
export function dataFileBytes({ log }: Pick<ComponentMeta, 'log'>, sizeBytes: number): number {
  return contentBytes(sizeBytes) + 2 * (log?.segmentBytes ?? 0);
}

/** No segment of a release before 0.9.0 is longer. */
export const shortSegmentBytes = 2 * mebibyte;

/** Sizes the log of checksums. A longer segment lets a checkpoint apply several of the guest's writes with one write of a table page. */
export function logAreaFor(sizeBytes: number, maxBytes = 16 * mebibyte): LogArea {
  const wanted = Math.max(Math.min(shortSegmentBytes, sizeBytes / 4096), sizeBytes / 65_536);
  const segmentBytes = Math.min(maxBytes, Math.max(4 * blockBytes, inBlocks(wanted)));
  return { afterSizeBytes: sizeBytes, segmentBytes };
}

export const maxRingBytes = 16 * mebibyte;
export const ringBytesFor = (sizeBytes: number): number =>
  Math.min(maxRingBytes, Math.max(64 * blockBytes, inBlocks(sizeBytes / 256)));

/** What binds a page or a record to its component. */
export const ownerOf = (component: string): number => crc32(new TextEncoder().encode(component));
