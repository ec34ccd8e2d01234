// Opens the journal of a store, or creates it. The superblock and the end note say how far it must reach.

import { isError } from '../../model/errors.ts';
import { DiskError } from '../../ports/disk.ts';
import { syncFile } from '../../ports/disk-calls.ts';
import { damaged, fromDisk } from './disk-errors.ts';
import { EndNote, endNoteFile, latestEnd, type NotedEnd, readEndNote } from './end-note.ts';
import {
  defaultBounds,
  GroupCommitJournal,
  type Journal,
  type JournalOptions,
  type OpenedFile,
  superblockRoomBytes,
} from './journal.ts';
import { LostVotes } from './lost-votes.ts';
import { recover } from './recovery.ts';
import { SpareSpace } from './spare-space.ts';
import { journalFile, openSuperblock, type Superblock } from './superblock.ts';

/** Rejects with `store-damaged` (a `LostVotes` if only the journal is), `bad-request` (the store belongs to another
 * host), `disk-full` or `disk-error`. */
export async function openJournal(options: JournalOptions): Promise<Journal> {
  try {
    return await openOrMake(options);
  } catch (error) {
    const known = error instanceof DiskError ? fromDisk(error, 'opening the store') : error;
    if (isError(known, 'disk-full') && (await giveSpareSpace(options))) return openJournal(options);
    throw known;
  }
}

/** Btrfs may write every block to a new place (`in-place.ts`). A full device then does not even take the superblock
 * that each opening writes. */
async function giveSpareSpace(options: JournalOptions): Promise<boolean> {
  const spare = spareSpace(options, await options.disk.list(options.folder));
  const isGiven = await spare.give(superblockRoomBytes);
  await spare.stop();
  return isGiven;
}

function spareSpace(options: JournalOptions, names: readonly string[]): SpareSpace {
  const { disk, folder, clock, bounds } = options;
  const wholeBytes = bounds?.spareBytes ?? defaultBounds.spareBytes;
  const fillAfterMs = bounds?.spareAfterMs ?? defaultBounds.spareAfterMs;
  return new SpareSpace({ disk, name: `${folder}/spare`, clock, wholeBytes, fillAfterMs, names });
}

async function openOrMake(options: JournalOptions): Promise<Journal> {
  const { disk, folder, log } = options;
  const slots = await readEndNote(disk, folder);
  const superblock = await openSuperblock(
    options,
    slots.flatMap((slot) => slot?.store ?? []),
  );
  const { store, hasEndNote = false } = superblock.state;
  if (hasEndNote && slots.some((slot) => slot?.store !== store))
    log.warn('the end note of the journal is missing or damaged', { file: endNoteFile(folder) });
  const noted = latestEnd(slots, store);
  const opened = await openFile(options, superblock, noted).catch((error: unknown) => {
    if (!isError(error, 'store-damaged')) throw error;
    throw new LostVotes(error.message, options, superblock, noted);
  });
  const { sequence, digest } = opened.found;
  const position = [superblock.state.journalGeneration, sequence] as const;
  const note = new EndNote(options, { store, position, digest, age: noted?.age ?? 0 });
  const isNoted = await note.begin(slots);
  try {
    // If one copy is damaged by the next start, the other one must lead neither to an earlier journal nor to an earlier
    // incarnation.
    await superblock.update(isNoted ? { hasEndNote: true } : {});
  } catch (error) {
    await note.close();
    throw error;
  }
  return new GroupCommitJournal(options, superblock, note, opened);
}

/** Opens and reads the journal file that the superblock names, or creates the first one. */
async function openFile(
  options: JournalOptions,
  superblock: Superblock,
  noted: NotedEnd | null,
): Promise<OpenedFile> {
  const { disk, folder, log } = options;
  const { journalGeneration: generation, journalSequence: leastSequence } = superblock.state;
  const current = journalFile(folder, generation);
  const [notedGeneration, notedSequence] = noted?.position ?? [0, 0];
  if (notedGeneration > generation) {
    const reached = journalFile(folder, notedGeneration);
    throw damaged(`The superblock in ${folder} is outdated: the store had reached ${reached}`);
  }
  const names = await disk.list(folder);
  if (generation > 0 && !names.includes(current)) throw damaged(`${current} is missing`);
  const spare = spareSpace(options, names);
  for (const name of names) {
    if (name.startsWith(`${folder}/journal.`) && name !== current)
      await spare.take(name).catch(() => disk.remove(name));
  }
  const isNew = generation === 0;
  const file = await disk.open(isNew ? journalFile(folder, 1) : current, { create: isNew });
  try {
    if (isNew) {
      await syncFile(file);
      await superblock.update({ journalGeneration: 1, journalSequence: 0 });
      return { spare, file, found: { entries: [], sequence: 0, digest: 0, endOffset: 0 } };
    }
    const isOfFile = noted !== null && notedGeneration === generation;
    const last = isOfFile ? { sequence: notedSequence, digest: noted.digest } : null;
    const found = await recover(file, current, { generation, leastSequence, noted: last }, log);
    return { spare, file, found };
  } catch (error) {
    await file.close().catch(() => {});
    throw error;
  }
}
