// Damages one of the files with which a host keeps and proves its votes, as a file system check, a bad copy or a
// drive's firmware would.

import type { VoteDamage } from '../../../scenario/steps/stage.ts';
import type { VirtualDisk } from './disk.ts';

const blockBytes = 4096;

/** No daemon may be using the disk. `other` has the foreign file, and the disk's own image the older one. Returns the
 * file's name, or null if there was nothing to damage. */
export function damageVotes(
  disk: VirtualDisk,
  other: VirtualDisk,
  damage: VoteDamage,
): string | null {
  const name = nameOn(disk, damage.file);
  const stored = disk.files.get(name);
  if (stored === undefined) return null;
  const bytes = damaged(disk, other, damage);
  if (bytes === undefined) return null;
  disk.files.delete(name);
  disk.removed(stored);
  if (bytes !== null) disk.put(name, bytes);
  return name;
}

function nameOn(disk: VirtualDisk, file: VoteDamage['file']): string {
  if (file === 'age' || file === 'registers.end') return file;
  const names = [...disk.files.keys()].filter((name) => name.startsWith(`registers/${file}`));
  return names.sort().at(-1) ?? '';
}

/** The file's new content. Null: it is deleted. Undefined: there is no older or foreign version. */
function damaged(
  disk: VirtualDisk,
  other: VirtualDisk,
  { file, how }: VoteDamage,
): Uint8Array | null | undefined {
  const name = nameOn(disk, file);
  const bytes = disk.bytesOf(name).slice();
  // A journal is hit at its end, where damage looks like a torn write.
  const at = file === 'journal' ? Math.max(0, bytes.length - 512) : 0;
  switch (how) {
    case 'deleted':
      return null;
    case 'empty':
      return new Uint8Array(0);
    case 'cut':
      return bytes.slice(0, file === 'journal' ? 512 * Math.floor(at / 1024) : 20);
    case 'zeroed':
      return bytes.fill(0, at - (at % blockBytes), at - (at % blockBytes) + blockBytes);
    case 'flipped':
      return bytes.map((byte, index) => (index === at + 20 ? byte ^ 1 : byte));
    case 'older':
      return disk.imagedBytesOf(name);
    case 'foreign': {
      const like = nameOn(other, file);
      return other.files.has(like) ? other.bytesOf(like) : undefined;
    }
  }
}
