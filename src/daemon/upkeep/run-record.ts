// The record by which a daemon learns that the one before it has crashed, and why. It is a file of JSON lines in the run
// directory. The first line names the boot, the process and the recent crashes; further lines say that these were
// reported, and how the process ended. A clean stop removes the file. A record from another boot means nothing, because a
// reboot or a power loss is no crash of the daemon.
//
// The file is padded at the start, so that a full file system still takes the last line. No fault of it stops a daemon.

import { constants } from 'node:fs';
import { type FileHandle, mkdir, open, rm } from 'node:fs/promises';
import { constants as system } from 'node:os';
import { join } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import {
  type Crash,
  crashCauses,
  faultShownForMs,
  runRecordName,
} from '../../model/monitoring/crashes.ts';
import { valueOr } from '../../model/primitives/value-or.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import { type Ending, endingBy, recordCrashesIn } from '../../platform/crash-exit.ts';
import { bootId } from '../../platform/linux/boot-id.ts';
import { wasKilledForMemory } from '../../platform/linux/oom-kills.ts';
import type { Log } from '../../ports/log.ts';

/** The keeper writes this file before it kills a daemon. */
const hungName = 'hung';
const recordBytes = 65_536;
const maxCrashes = 50;

export interface KnownCrash {
  readonly crash: Crash;
  /** When the next daemon started, by the clock of this boot. */
  readonly atMs: number;
  readonly isReported: boolean;
}

export interface RunRecord {
  /** Those since the last clean stop, oldest first, unless they are old and reported. */
  readonly crashes: readonly KnownCrash[];
  markReported(): Promise<void>;
  /** `again`: the daemon restarts within its process. `error`: it could not start or stop. */
  close(end: 'stopped' | 'again' | { readonly error: unknown }): Promise<void>;
}

type Line = Readonly<Record<string, unknown>>;

/** The store must be locked. Never rejects. */
export async function openRunRecord(runDir: string, nowMs: number, log: Log): Promise<RunRecord> {
  const path = join(runDir, runRecordName);
  const remove = () => rm(path, { force: true, recursive: true }).catch(() => {});
  const hung = await takeHung(join(runDir, hungName));
  let file: FileHandle | null = null;
  let crashes: KnownCrash[] = [];
  try {
    await mkdir(runDir, { recursive: true, mode: 0o700 });
    file = await open(path, constants.O_RDWR | constants.O_CREAT | constants.O_NOFOLLOW, 0o600);
    crashes = crashesIn(await textOf(file), hung, nowMs)
      .filter(({ atMs, isReported }) => !isReported || nowMs - atMs < faultShownForMs)
      .slice(-maxCrashes);
    await begin(file, { boot: bootId(), pid: process.pid, crashes });
    recordCrashesIn(file.fd);
  } catch (error) {
    log.warn(`a crash of this daemon will not be reported: ${String(error)}`);
    await file?.close().catch(() => {});
    file = null;
    await remove();
  }
  const append = async (line: Line): Promise<void> =>
    void (await file?.write(`\n${JSON.stringify(line)}\n`).catch(() => {}));
  return {
    crashes,
    markReported: () => append({ isReported: true }),
    async close(end) {
      if (end === 'stopped') await remove();
      else
        await append(end !== 'again' && isBug(end.error) ? endingBy(end.error) : { isOver: true });
      recordCrashesIn(null);
      await file?.close().catch(() => {});
      file = null;
    },
  };
}

/** A daemon that refuses to start, or whose system call fails, says why and has not crashed. */
function isBug(error: unknown): boolean {
  return !(error instanceof HoldfastError || (error instanceof Error && 'syscall' in error));
}

/** Replaces the content, and leaves the file's position after the first line. */
async function begin(file: FileHandle, first: Line): Promise<void> {
  const line = Buffer.from(`${JSON.stringify(first)}\n`);
  const content = Buffer.concat([line, Buffer.alloc(Math.max(0, recordBytes - line.length), ' ')]);
  const { bytesWritten } = await file.write(content, 0, content.length, 0);
  if (bytesWritten < content.length) throw new Error('its file system is full');
  await file.read(line, 0, line.length, null);
}

async function textOf(file: FileHandle): Promise<string> {
  const { buffer, bytesRead } = await file.read(Buffer.alloc(recordBytes), 0, recordBytes, 0);
  return buffer.toString('utf8', 0, bytesRead);
}

async function takeHung(path: string): Promise<Line> {
  const opened = open(path, constants.O_RDONLY | constants.O_NONBLOCK);
  const text = await withFile(opened, textOf).catch(() => null);
  if (text !== null) await rm(path, { force: true }).catch(() => {});
  return parsed(text ?? '');
}

function crashesIn(text: string, hung: Line, nowMs: number): KnownCrash[] {
  const [{ boot, pid, crashes } = {}, ...later] = text.split('\n').map(parsed);
  if (boot !== bootId() || typeof pid !== 'number') return [];
  const wereReported = later.some(({ isReported }) => isReported === true);
  const known = (Array.isArray(crashes) ? crashes : []).map(asLine).flatMap((one): KnownCrash[] => {
    const [crash, atMs] = [asLine(one['crash']), one['atMs']];
    const ending = endingIn(crash);
    if (ending === null || typeof atMs !== 'number' || typeof crash['pid'] !== 'number') return [];
    const isReported = wereReported || one['isReported'] === true;
    return [{ crash: { ...ending, pid: crash['pid'] }, atMs: Math.min(atMs, nowMs), isReported }];
  });
  if (later.some(({ isOver }) => isOver === true)) return known;
  const ending =
    later.map(endingIn).find((one) => one !== null) ??
    fatalSignalIn(later, text) ??
    killOf(pid, hung);
  return [...known, { crash: { ...ending, pid }, atMs: nowMs, isReported: false }];
}

function endingIn({ cause: named, message, place, silentMs }: Line): Ending | null {
  const cause = crashCauses.find((one) => one === named);
  if (cause === undefined) return null;
  return {
    cause,
    ...(typeof message === 'string' && { message }),
    ...(typeof place === 'string' && { place }),
    ...(typeof silentMs === 'number' && { silentMs }),
  };
}

/** Reads what fatal-signals.c has written: the signal's number, and the native stack. */
function fatalSignalIn(lines: readonly Line[], text: string): Ending | null {
  const number = lines.find((line) => 'signal' in line)?.['signal'];
  const [name] = Object.entries(system.signals).find(([, one]) => one === number) ?? [];
  if (name === undefined) return null;
  return /^\S+\(_Z\w*(OOM|OutOfMemory)/m.test(text)
    ? { cause: 'out-of-memory', message: 'its heap was full' }
    : { cause: 'signal', message: name };
}

/** For a daemon that has written nothing about its end. */
function killOf(pid: number, hung: Line): Ending {
  const ending =
    hung['pid'] === pid ? endingIn({ cause: 'hung', silentMs: hung['silentMs'] }) : null;
  if (ending !== null) return ending;
  return wasKilledForMemory(pid)
    ? { cause: 'out-of-memory', message: "the kernel's OOM killer ended it" }
    : { cause: 'signal' };
}

const asLine = (value: unknown): Line => (typeof value === 'object' ? { ...value } : {});

function parsed(text: string): Line {
  return valueOr(() => asLine(JSON.parse(text)), {});
}
