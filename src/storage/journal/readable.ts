// Checks that the files of a store are readable: its device may work except for one bad sector.

import { withFile } from '../../model/primitives/with-file.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { readFrom } from '../../ports/disk-calls.ts';
import { slots } from './superblock.ts';

const pieceBytes = 1024 * 1024;

/** Reads what the next opening would: the superblock and the newest journal. Rejects with DiskError. */
export async function assertReadable(disk: LocalDisk, folder: string): Promise<void> {
  const names = await disk.list(folder);
  const journal = names.filter((name) => name.startsWith(`${folder}/journal.`)).at(-1);
  const needed = [...slots.map((slot) => `${folder}/${slot}`), journal];
  for (const name of names.filter((one) => needed.includes(one))) {
    await withFile(disk.open(name, { create: false }), async (file) => {
      for (let at = 0; at < file.sizeBytes; at += pieceBytes) {
        await readFrom(file, at, new Uint8Array(Math.min(pieceBytes, file.sizeBytes - at)));
      }
    });
  }
}
