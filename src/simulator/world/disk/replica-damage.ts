// Damages one file of a replica, as a file system check, a bad copy or a drive's firmware would.

import type { VirtualDisk } from './disk.ts';
import { type Pages, pageBytes } from './pages.ts';

export type FileDamage = 'deleted' | 'empty' | 'cut' | 'zeroed' | 'flipped' | 'older' | 'foreign';

export interface DamageSources {
  /** The number of the page at which the file is cut, zeroed or flipped. */
  readonly page: number;
  readonly older: Pages | undefined;
  /** A file of the same kind that belongs to another replica. */
  readonly like: Pages | undefined;
}

/** The pages of a file that hold something other than zeros. */
export function usedPages(content: Pages): number[] {
  const isUsed = (page: number): boolean =>
    content.bytesAt(page * pageBytes, pageBytes).some((byte) => byte !== 0);
  return [...content.indices()].filter(isUsed).sort((a, b) => a - b);
}

/** Returns false if there is no older or foreign version. */
export function damageFile(
  disk: VirtualDisk,
  name: string,
  how: FileDamage,
  sources: DamageSources,
): boolean {
  const content = disk.files.get(name)?.content.copy();
  const next = content && damaged(content, how, sources);
  if (next !== undefined) disk.substitute(name, next);
  return next !== undefined;
}

function damaged(
  content: Pages,
  how: FileDamage,
  { page, older, like }: DamageSources,
): Pages | null | undefined {
  const offset = page * pageBytes;
  if (how === 'deleted') return null;
  if (how === 'older') return older;
  if (how === 'foreign') return like;
  if (how === 'empty' || how === 'cut') content.resize(how === 'cut' ? offset : 0);
  else {
    const bytes = content.bytesAt(offset, Math.min(pageBytes, content.sizeBytes - offset));
    // The end of most pages is not in use.
    const at = Math.max(
      0,
      bytes.findLastIndex((byte) => byte !== 0),
    );
    if (how === 'zeroed') bytes.fill(0);
    else bytes[at] = (bytes[at] as number) ^ 1;
    content.write(offset, bytes);
  }
  return content;
}
