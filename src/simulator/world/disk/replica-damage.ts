// Damages one file of a replica, as a file system check, a bad copy or a drive's firmware would.

import type { ReplicaDamage } from '../../../scenario/steps/stage.ts';
import { logAreaFor } from '../../../storage/component/layout.ts';
import type { SeededRandom } from '../random.ts';
import { Pages, pageBytes } from './pages.ts';
import type { StoredFile } from './stored-file.ts';

export type FileDamage = ReplicaDamage['how'];

interface Disk {
  readonly files: ReadonlyMap<string, StoredFile>;
  substitute(name: string, content: Pages | null): void;
}

interface DamageSources {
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

/** Damages a random replica. `image` has the older files, and `all` the foreign ones. Returns what was done; null if
 * nothing was. */
export function damageReplica(
  disk: Disk,
  { file, how }: ReplicaDamage,
  from: {
    readonly image: ReadonlyMap<string, Pages> | null;
    readonly all: readonly Disk[];
    readonly random: SeededRandom;
  },
): string | null {
  const { image, all, random } = from;
  const heads = [...disk.files.keys()].filter((name) => name.endsWith('.head'));
  if (heads.length === 0) return null;
  const stem = random.pick(heads).slice(0, -'head'.length);
  const done = (file === 'both' ? ['head', 'data'] : [file === 'log' ? 'data' : file]).filter(
    (suffix) => {
      const name = stem + suffix;
      const content = disk.files.get(name)?.content ?? new Pages();
      const fromBytes =
        file === 'log' ? content.sizeBytes - 2 * logAreaFor(content.sizeBytes).segmentBytes : 0;
      const pages = usedPages(content).filter((page) => page * pageBytes >= fromBytes);
      if (file === 'log' && pages.length === 0) return false;
      const others = all.flatMap(({ files }) => [...files]);
      const like = others.find(([other]) => other !== name && other.endsWith(`.${suffix}`))?.[1];
      const page = pages.length === 0 ? 0 : random.pick(pages);
      return damageFile(disk, name, how, { page, older: image?.get(name), like: like?.content });
    },
  );
  return done.length === 0 ? null : `damaged: ${done.map((suffix) => stem + suffix).join(', ')}`;
}

/** Returns false if there is no older or foreign version. */
export function damageFile(
  disk: Disk,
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
