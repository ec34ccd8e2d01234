// What a device has lived through, in a small file on the device that is replaced as a whole. Part of that is only lost
// if the device goes back to an earlier state of itself. See docs/protocols/age.md.

import { crc32 } from '../../model/crc32.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import { DiskError, type LocalDisk } from '../../ports/disk.ts';
import { readFrom, syncFile, writeTo } from '../../ports/disk-calls.ts';

/** One start of a daemon, and the age that the device reached by its end or has reached so far. */
type Run = readonly [name: string, age: number];

export interface DeviceAge {
  readonly device: StoreId;
  /** The latest runs, in their order. */
  readonly runs: readonly Run[];
  /** For runs that are not listed, all ages up to this one count as lived through. */
  readonly beforeThem: number;
}

/** An age that a host was told of another host's device. */
export interface Remembered {
  readonly device: StoreId;
  readonly host: HostId;
  readonly run: string;
  readonly age: number;
}

/** The file on a device. */
export interface AgeFile extends DeviceAge {
  /** Why the device is refused: it has turned out to be older than others remember it. Null: it is not refused. */
  readonly refusal: string | null;
  /** What this host remembers of other hosts' devices, kept for its next start. */
  readonly remembered: readonly Remembered[];
}

/** More runs than a device goes through while another host is away for weeks. */
const mostRuns = 50;
const encoder = new TextEncoder();
export const ageFile = 'age';
const draftFile = 'age.new';

export function hasLived({ runs, beforeThem }: DeviceAge, { run, age }: Remembered): boolean {
  const known = runs.find(([name]) => name === run);
  return age <= (known?.[1] ?? beforeThem);
}

/** The age after the next step of the device's life, which this run has seen. */
export function older<Age extends DeviceAge>(age: Age, run: string): Age {
  const [name, last] = age.runs.at(-1) ?? [run, age.beforeThem];
  const runs = [...(name === run ? age.runs.slice(0, -1) : age.runs), [run, last + 1] as const];
  const [forgotten] = runs.length > mostRuns ? runs : [];
  const beforeThem = Math.max(age.beforeThem, forgotten?.[1] ?? 0);
  return { ...age, runs: runs.slice(-mostRuns), beforeThem };
}

/** Rejects with a `DiskError`. */
export async function readAge(disk: LocalDisk, device: StoreId, nowMs: number): Promise<AgeFile> {
  const none = { device, runs: [], beforeThem: 0, refusal: null, remembered: [] };
  const text = await readText(disk);
  if (text === null) return none;
  const [content = '', sum] = text.split('\n');
  // A damaged file proves nothing against the device. So its age continues from the present time in milliseconds, which
  // is a higher number than any age that was told before.
  if (checksum(content) !== sum) return { ...none, beforeThem: nowMs };
  const found = JSON.parse(content) as AgeFile;
  // The file may have been left over when the rest of the device was emptied.
  return found.device === device ? found : none;
}

/** Resolves when the file is durable. Rejects with a `DiskError`; then the old file stays, or is damaged on a device that
 * is full and fails, too. */
export async function writeAge(disk: LocalDisk, age: AgeFile): Promise<void> {
  try {
    await writeInto(disk, draftFile, encode(age), true);
  } catch (error) {
    if (!(error instanceof DiskError && error.kind === 'full')) throw error;
    return overwrite(disk, age);
  }
  await disk.rename(draftFile, ageFile);
}

/** Writes into the present file, which a full device takes, with as much of what is remembered as there is room for. If
 * the machine fails meanwhile the file is damaged, and proves nothing against the device. */
async function overwrite(disk: LocalDisk, age: AgeFile): Promise<void> {
  const file = await disk.open(ageFile, { create: false });
  const { sizeBytes } = file;
  await file.close();
  let { remembered } = age;
  while (remembered.length > 0 && encode({ ...age, remembered }).length > sizeBytes)
    remembered = remembered.slice(Math.ceil(remembered.length / 2));
  await writeInto(disk, ageFile, encode({ ...age, remembered }), false);
}

/** What is behind the second line does not count. */
function encode(age: AgeFile): Uint8Array {
  const content = JSON.stringify(age);
  return encoder.encode(`${content}\n${checksum(content)}\n`);
}

async function writeInto(
  disk: LocalDisk,
  name: string,
  bytes: Uint8Array,
  create: boolean,
): Promise<void> {
  const file = await disk.open(name, { create });
  try {
    if (create || bytes.length > file.sizeBytes) await file.resize(bytes.length);
    await writeTo(file, 0, bytes);
    await syncFile(file);
  } finally {
    await file.close();
  }
}

/** Null: there is no file. Empty: it can not be read, even after several attempts. */
async function readText(disk: LocalDisk, attempts = 10): Promise<string | null> {
  try {
    const file = await disk.open(ageFile, { create: false });
    try {
      const bytes = new Uint8Array(file.sizeBytes);
      await readFrom(file, 0, bytes);
      return new TextDecoder().decode(bytes);
    } finally {
      await file.close();
    }
  } catch (error) {
    if (!(error instanceof DiskError)) throw error;
    if (error.kind === 'missing') return null;
    return attempts > 1 ? readText(disk, attempts - 1) : '';
  }
}

const checksum = (text: string): string => crc32(encoder.encode(text)).toString(16);
