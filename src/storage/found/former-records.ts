// Reads the records in the journal of a former store, without changing it. They tell a recovery what a VM consists of when no
// host remembers that. They never reach a register or the directory.

import { attempt } from 'es-toolkit/util';
import type { ObjectId } from '../../model/ids.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { storeFolder } from '../devices/open.ts';
import type { DirectoryEntry } from '../directory/directory.ts';
import { intactBatches } from '../journal/recovery.ts';
import { generationOfFile } from '../journal/superblock.ts';
import { nothingForgotten } from '../register/forgotten-ids.ts';
import type { Register } from '../register/journaling.ts';
import { replay } from '../register/replay.ts';

const entriesPerTurn = 200;

/** Damage costs only the changes that it has hit, and later changes of the same objects. */
export async function formerRecords(disk: LocalDisk, clock: Clock): Promise<DirectoryEntry[]> {
  const registers = new Map<ObjectId, Register>();
  const forgotten = nothingForgotten();
  forgotten.mixed.shed(); // only the records matter here, and there may be millions of ids
  let count = 0;
  for (const name of (await disk.list(storeFolder)).filter(generationOfFile).sort()) {
    await withFile(disk.open(name, { create: false }), async (file) => {
      for await (const entries of intactBatches(file, generationOfFile(name))) {
        for (const entry of entries) {
          if (++count % entriesPerTurn === 0) await pause(clock, 0);
          // This fails if the record that the change was made from was in a damaged batch.
          attempt(() => replay(registers, forgotten, entry));
        }
      }
    });
  }
  return [...registers.values()].flatMap(({ state: { accepted } }) =>
    accepted === null || accepted.record.kind === 'tombstone'
      ? []
      : { record: accepted.record, ballot: accepted.ballot },
  );
}
