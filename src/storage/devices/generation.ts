// The generation of a device: a counter that only grows, with the daemon runs in which it grew. It is kept in a small
// file that is replaced atomically, so it decreases only if the whole device is rolled back. The file and the messages
// call a generation an "age". See docs/internals/protocols/rollback-detection.md.

import type { HostId, StoreId } from '../../model/ids.ts';
import { crc32 } from '../../model/primitives/crc32.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import { DiskError, type LocalDisk } from '../../ports/disk.ts';
import { readFrom, syncFile, writeTo } from '../../ports/disk-calls.ts';
import { comparePositions, type JournalPosition } from '../journal/end-note.ts';

/** One start of a daemon, and the generation that the device reached by its end or has reached so far. For a
 * main device, also the position at which the run found the journal. */
export type Run = readonly [name: string, age: number, journalStart?: JournalPosition];

export interface DeviceGeneration {
  readonly device: StoreId;
  /** The latest runs, in their order. */
  readonly runs: readonly Run[];
  /** For runs that are not listed, all generations up to this one count as reached. */
  readonly beforeThem: number;
}

/** A generation that a host has seen of another host's device. */
export interface SeenGeneration {
  readonly device: StoreId;
  readonly host: HostId;
  readonly run: string;
  readonly age: number;
  /** For a main device, the position that its journal had reached in that run. */
  readonly journal?: JournalPosition;
}

/** The file on a device. */
export interface GenerationFile extends DeviceGeneration {
  /** Why the device is refused: it has turned out to be rolled back. Null: it is not refused. */
  readonly refusal: string | null;
  /** What this host remembers of other hosts' devices, kept for its next start. */
  readonly remembered: readonly SeenGeneration[];
}

/** More runs than a device goes through while another host is away for weeks. */
const maxRuns = 50;
const encoder = new TextEncoder();
export const generationFile = 'age';
const draftFile = 'age.new';

export function hasReached(
  { runs, beforeThem }: DeviceGeneration,
  { run, age }: SeenGeneration,
): boolean {
  const known = runs.find(([name]) => name === run);
  return age <= (known?.[1] ?? beforeThem);
}

/** Whether the first run after the one that was seen still found all of the journal that was seen. Later runs prove
 * nothing, because a journal that was cut grows again. */
export function hasKeptJournal(runs: readonly Run[], { run, journal }: SeenGeneration): boolean {
  const later = runs.slice(runs.findLastIndex(([name]) => name === run) + 1);
  const start = later.find(([, , start]) => start !== undefined)?.[2];
  return journal === undefined || start === undefined || comparePositions(journal, start) <= 0;
}

export function latestAge({ runs, beforeThem }: DeviceGeneration): number {
  return runs.at(-1)?.[1] ?? beforeThem;
}

/** The next generation, reached in this run. */
export function nextGeneration<Age extends DeviceGeneration>(
  age: Age,
  run: string,
  journalStart?: JournalPosition,
): Age {
  const [name, last] = age.runs.at(-1) ?? [run, age.beforeThem];
  const next: Run = journalStart === undefined ? [run, last + 1] : [run, last + 1, journalStart];
  const runs = [...(name === run ? age.runs.slice(0, -1) : age.runs), next];
  const [forgotten] = runs.length > maxRuns ? runs : [];
  const beforeThem = Math.max(age.beforeThem, forgotten?.[1] ?? 0);
  return { ...age, runs: runs.slice(-maxRuns), beforeThem };
}

/** Rejects with a `DiskError`. */
export async function readGeneration(
  disk: LocalDisk,
  device: StoreId,
  nowMs: number,
): Promise<GenerationFile> {
  const none = { device, runs: [], beforeThem: 0, refusal: null, remembered: [] };
  const text = await readText(disk);
  if (text === null) return none;
  const [content = '', sum] = text.split('\n');
  // A damaged file proves nothing against the device. So its generation continues from the present time in
  // milliseconds, which is higher than any that was sent before.
  if (checksum(content) !== sum) return { ...none, beforeThem: nowMs };
  const found = JSON.parse(content) as GenerationFile;
  // The file may have been left over when the rest of the device was emptied.
  return found.device === device ? found : none;
}

/** Resolves when the file is durable. Rejects with a `DiskError`; then the old file stays, or is damaged on a device that
 * is full and fails, too. */
export async function writeGeneration(disk: LocalDisk, age: GenerationFile): Promise<void> {
  try {
    await writeInto(disk, draftFile, encode(age), true);
  } catch (error) {
    if (!(error instanceof DiskError && error.kind === 'full')) throw error;
    return overwrite(disk, age);
  }
  await disk.rename(draftFile, generationFile);
}

/** Writes into the present file, which a full device takes, with as much of what is remembered as fits. If
 * the machine fails meanwhile the file is damaged, and proves nothing against the device. */
async function overwrite(disk: LocalDisk, age: GenerationFile): Promise<void> {
  const file = await disk.open(generationFile, { create: false });
  const { sizeBytes } = file;
  await file.close();
  let { remembered } = age;
  while (remembered.length > 0 && encode({ ...age, remembered }).length > sizeBytes)
    remembered = remembered.slice(Math.ceil(remembered.length / 2));
  await writeInto(disk, generationFile, encode({ ...age, remembered }), false);
}

/** What is behind the second line does not count. */
function encode(age: GenerationFile): Uint8Array {
  const content = JSON.stringify(age);
  return encoder.encode(`${content}\n${checksum(content)}\n`);
}

async function writeInto(
  disk: LocalDisk,
  name: string,
  bytes: Uint8Array,
  create: boolean,
): Promise<void> {
  await withFile(disk.open(name, { create }), async (file) => {
    if (create || bytes.length > file.sizeBytes) await file.resize(bytes.length);
    await writeTo(file, 0, bytes);
    await syncFile(file);
  });
}

/** Null: there is no file. Empty: it cannot be read, even after several attempts. */
async function readText(disk: LocalDisk, attempts = 10): Promise<string | null> {
  try {
    return await withFile(disk.open(generationFile, { create: false }), async (file) => {
      const bytes = new Uint8Array(file.sizeBytes);
      await readFrom(file, 0, bytes);
      return new TextDecoder().decode(bytes);
    });
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    if (error.kind === 'missing') return null;
    return attempts > 1 ? readText(disk, attempts - 1) : '';
  }
}

const checksum = (text: string): string => crc32(encoder.encode(text)).toString(16);
