// The files of a power test on a simulated device. They share its space, its faults and its power cuts, but not the store's
// attachment, so they stay open when the store closes the device.

import { type Clock, pause } from '../../../ports/clock.ts';
import type { TestFile } from '../../../ports/machine-tests.ts';
import type { VirtualDisk } from '../disk/disk.ts';
import { apply, emptyFile } from '../disk/stored-file.ts';

export const flushMs = 0.3;
/** What a drive that lies keeps in its volatile cache. */
const cachedWrites = 64;

export async function flush(disk: VirtualDisk, clock: Clock): Promise<void> {
  await pause(clock, flushMs + disk.slowerByMs);
  assertThere(disk);
}

function assertThere(disk: VirtualDisk, incarnation = disk.incarnation): void {
  if (disk.isFailed || disk.isPulled || disk.incarnation !== incarnation)
    throw new Error('input/output error');
}

export async function openTestFile(
  disk: VirtualDisk,
  clock: Clock,
  { name, create, lies }: { name: string; create: boolean; lies: () => boolean },
): Promise<TestFile | null> {
  await flush(disk, clock);
  if (create && !disk.files.has(name)) disk.files.set(name, emptyFile(name));
  const { incarnation } = disk;
  const file = disk.files.get(name);
  if (file === undefined) return null;
  return {
    async write(offset, wanted) {
      assertThere(disk, incarnation);
      const bytes = disk.admitWrite(file, name, offset, wanted);
      file.changes.push({ kind: 'write', offset, bytes, state: 'written' });
      if (bytes.length < wanted.length) throw new Error('no space left on device');
    },
    async read(offset, length) {
      assertThere(disk, incarnation);
      return file.content.bytesAt(offset, length);
    },
    async sync() {
      const covered = file.changes.length - (lies() ? cachedWrites : 0);
      await flush(disk, clock);
      assertThere(disk, incarnation);
      for (const change of file.changes.splice(0, covered)) apply(file.durable, change, file.dirty);
    },
    close: async () => {},
  };
}
