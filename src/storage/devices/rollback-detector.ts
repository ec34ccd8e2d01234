// Rollback detection: hosts remember the generations of each other's devices. So a device that comes back in an earlier
// state, such as a restored image, is recognised before anything depends on it. See docs/internals/protocols/rollback-detection.md.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import type { Environment } from '../../peer/environment.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Timer } from '../../ports/clock.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import { comparePositions, type JournalPosition } from '../journal/end-note.ts';
import type { Journal } from '../journal/journal.ts';
import type { LostVotes } from '../journal/lost-votes.ts';
import {
  type DeviceGeneration,
  type GenerationFile,
  generationFile,
  hasKeptJournal,
  hasReached,
  latestAge,
  nextGeneration,
  type Run,
  readGeneration,
  type SeenGeneration,
  writeGeneration,
} from './generation.ts';
import type { DeviceMessages } from './messages.ts';

/** `mark` records on the device that it was rolled back, so that this is known without the other hosts. It resolves
 * when the mark is durable. */
export type OnRollback = (error: HoldfastError, mark: () => Promise<void>) => void;

/** The journal on a main device. */
interface Watched {
  readonly journal: Journal;
  /** Its position when it was opened. */
  readonly start: JournalPosition;
}

interface Opened {
  readonly watched: Watched | null;
  readonly disk: LocalDisk;
  readonly onRollback: OnRollback;
  file: GenerationFile;
  /** The generation has advanced since the device was opened, so it may be sent to other hosts. */
  isPublished: boolean;
  /** The write of the next generation; null: none is in flight. */
  advancing: Promise<void> | null;
}

/** More than any cluster has; the newest are kept. */
const maxRemembered = 1000;
/** Generations first advance this long after the first message from another host: all hosts have reported by then. */
const settlingMs = 2000;
const markRetryMs = 5000;
/** The other hosts hear of a journal's new position after this long, together with all that follow meanwhile. */
const positionAfterMs = 500;

interface RollbackDetectorOptions extends Pick<Environment, 'peer' | 'clock' | 'random' | 'log'> {
  readonly intervalMs: number;
}

/** Must be created before anything else listens to the peer's sessions, so that the remembered generations are sent
 * first. */
export class RollbackDetector {
  readonly #options: RollbackDetectorOptions;
  readonly #peer: TypedPeer<DeviceMessages>;
  readonly #run: string;
  /** Remembered generations of all devices, this host's included. A device whose history has forked has one per
   * branch. */
  #remembered: readonly SeenGeneration[] = [];
  readonly #open = new Set<Opened>();
  #timer: Timer | null = null;
  #positionTimer: Timer | null = null;

  constructor(options: RollbackDetectorOptions) {
    this.#options = options;
    this.#peer = typedPeer<DeviceMessages>(options.peer);
    this.#run = options.random.stream('run').id();
    this.#peer.onSession((host, up) => {
      if (!up) return;
      const reported = [...this.#open].filter(({ isPublished }) => isPublished);
      const ofHost = this.#remembered.filter((one) => one.host === host);
      this.#send([host], reported, [...ofHost, ...reported.flatMap((one) => this.#position(one))]);
    });
    this.#peer.on('storage.ages', (from, message) => {
      const lacking = message.ages.flatMap((age) => this.#missingFrom(from, age));
      if (lacking.length > 0) this.#send([from], [], lacking);
      this.#learn(from, message.remembered);
      // Generations do not advance while no other host is connected to remember them.
      this.#timer ??= options.clock.after(Math.min(settlingMs, options.intervalMs), () =>
        this.#advance(),
      );
    });
  }

  /** Rejects with `store-damaged` if the device's generation is lower than some host remembers, and marks the
   * device. */
  async check(disk: LocalDisk, device: StoreId): Promise<void> {
    return void (await this.#examined(disk, device, null));
  }

  /** If the generation file is as outdated as the journal, only the end note has not gone back. Then neither can the
   * device's replicas be trusted, and the result is its refusal. */
  async explain(disk: LocalDisk, lost: LostVotes): Promise<HoldfastError> {
    const nowMs = this.#options.clock.wallTime();
    const found = await readGeneration(disk, lost.store, nowMs).catch(() => null);
    const isOlder = found !== null && found.runs.length > 0 && latestAge(found) < lost.notedAge;
    return isOlder ? rolledBack('it was', true) : lost;
  }

  /** To be called with each device that is opened, before anything on it is used. Rejects as `check` does. If the
   * device turns out later to be rolled back, `onRollback` is called, once. The returned function is to be called when
   * the device is released. `journal` is that of the main device, before anything is appended. */
  async opened(
    disk: LocalDisk,
    device: StoreId,
    onRollback: OnRollback,
    journal?: Journal,
  ): Promise<() => void> {
    const watched = journal === undefined ? null : { journal, start: journal.position };
    const file = await this.#examined(disk, device, watched);
    const one: Opened = { disk, watched, onRollback, file, isPublished: false, advancing: null };
    journal?.onAdvance(() => this.#announceSoon(one));
    this.#open.add(one);
    return () => void this.#open.delete(one);
  }

  rememberedOf(store: StoreId): SeenGeneration[] {
    return this.#remembered.filter(({ device }) => device === store);
  }

  stop(): void {
    this.#timer?.cancel();
    this.#positionTimer?.cancel();
    for (const { watched } of this.#open) watched?.journal.onAdvance(() => {});
  }

  /** What other hosts are to remember of the device's journal. Nothing until this run is in the device's list. */
  #position({ watched, file, isPublished }: Opened): SeenGeneration[] {
    if (watched === null || !isPublished) return [];
    const seen = { device: file.device, host: this.#peer.self, run: this.#run };
    return [{ ...seen, age: latestAge(file), journal: watched.journal.position }];
  }

  #announceSoon(one: Opened): void {
    if (!one.isPublished) return;
    this.#positionTimer ??= this.#options.clock.after(positionAfterMs, () => {
      this.#positionTimer = null;
      if (this.#open.has(one)) this.#send(this.#otherHosts(), [], this.#position(one));
    });
  }

  /** The device's runs, with this one even if it is not durable yet. */
  #runsOf(file: DeviceGeneration, watched: Watched | null): readonly Run[] {
    return watched === null ? file.runs : [...file.runs, [this.#run, 0, watched.start]];
  }

  #otherHosts(): HostId[] {
    return this.#peer.connected().filter((host) => host !== this.#peer.self);
  }

  #remember(one: SeenGeneration): void {
    const isSame = ({ device, run }: SeenGeneration) => device === one.device && run === one.run;
    const before = this.#remembered.find(isSame);
    const merged = before === undefined ? one : furthest(before, one);
    if (merged === before) return;
    const others = this.#remembered.filter((known) => known !== before);
    this.#remembered = [...others, merged].slice(-maxRemembered);
  }

  /** Returns the remembered generations that the device's history lacks. If there are none, only its latest generation
   * is remembered from now on. */
  #missingFrom(host: HostId, age: DeviceGeneration, runs = age.runs): readonly SeenGeneration[] {
    const { device } = age;
    const lacking = this.#remembered.filter(
      (one) => one.device === device && !(hasReached(age, one) && hasKeptJournal(runs, one)),
    );
    const latest = age.runs.at(-1);
    if (lacking.length === 0 && latest !== undefined) {
      this.#remembered = this.#remembered.filter(
        (one) => one.device !== device || one.run === latest[0],
      );
      this.#remember({ device, host, run: latest[0], age: latest[1] });
    }
    return lacking;
  }

  #send(hosts: readonly HostId[], reported: readonly Opened[], what: readonly SeenGeneration[]) {
    const ages = reported.map(({ file: { device, runs, beforeThem } }) => ({
      device,
      runs,
      beforeThem,
    }));
    this.#peer.sendAll(hosts, 'storage.ages', { ages, remembered: what });
  }

  #learn(from: HostId, reported: readonly SeenGeneration[]): void {
    for (const one of reported) {
      this.#remember(one);
      const device = [...this.#open].find(({ file }) => file.device === one.device);
      if (device === undefined) continue;
      const runs = this.#runsOf(device.file, device.watched);
      if (hasReached(device.file, one) && hasKeptJournal(runs, one)) continue;
      this.#open.delete(device);
      const error = rolledBack(`${from} remembers`, !hasReached(device.file, one));
      device.onRollback(error, () => this.#mark(device, error.message));
    }
  }

  async #mark(one: Opened, refusal: string): Promise<void> {
    const { log, clock } = this.#options;
    await one.advancing;
    try {
      await refuse(one.disk, one.file, refusal);
    } catch (error) {
      log.warn(`cannot mark a device as rolled back: ${String(error)}`);
      await new Promise<void>((resolve) => {
        this.#timer?.cancel();
        this.#timer = clock.after(markRetryMs, resolve);
      });
      await this.#mark(one, refusal);
    }
  }

  #advance(): void {
    this.#timer = this.#options.clock.after(this.#options.intervalMs, () => this.#advance());
    if (this.#otherHosts().length === 0) return;
    for (const one of this.#open) one.advancing ??= this.#advanceOne(one);
  }

  async #advanceOne(one: Opened): Promise<void> {
    const { clock, log } = this.#options;
    const { disk, file, watched } = one;
    try {
      // A device that was unmounted a moment ago must not get a generation file in its empty mount point.
      const found = await readGeneration(disk, file.device, clock.wallTime());
      const isDamaged = found.beforeThem > file.beforeThem;
      const isThere = isDamaged || found.runs.length >= file.runs.length;
      // A main device that still has its journal has lost only this file.
      if (!isThere) await watched?.journal.assertExists();
      if (isThere || watched !== null) {
        const next = nextGeneration(file, this.#run, watched?.start);
        const advanced = { ...next, remembered: this.#remembered };
        await writeGeneration(disk, advanced);
        watched?.journal.noteAge(latestAge(advanced));
        one.file = advanced;
        one.isPublished = true;
        this.#missingFrom(this.#peer.self, advanced);
        this.#send(this.#otherHosts(), [one], this.#position(one));
      }
    } catch (error) {
      log.debug(`cannot advance the generation of a device: ${String(error)}`);
    }
    one.advancing = null;
  }

  async #examined(
    disk: LocalDisk,
    device: StoreId,
    watched: Watched | null,
  ): Promise<GenerationFile> {
    const { clock, log } = this.#options;
    const found = await readGeneration(disk, device, clock.wallTime());
    // An end note that is ahead shows that only the generation file went back, and not the device.
    const notedAge = watched?.journal.notedAge ?? 0;
    const file = latestAge(found) < notedAge ? { ...found, runs: [], beforeThem: notedAge } : found;
    if (file.runs.length === 0 && file.beforeThem > 0)
      log.warn('the generation file is missing, outdated or damaged', {
        file: generationFile,
        device,
      });
    this.#learn(this.#peer.self, file.remembered);
    if (file.refusal !== null) throw new HoldfastError('store-damaged', file.refusal);
    const lacking = this.#missingFrom(this.#peer.self, file, this.#runsOf(file, watched));
    if (lacking.length === 0) return file;
    const error = rolledBack(
      'it was',
      lacking.some((one) => !hasReached(file, one)),
    );
    await refuse(disk, file, error.message);
    throw error;
  }
}

/** Writes less than was in the file before, so a full device takes it, too. */
function refuse(disk: LocalDisk, file: GenerationFile, refusal: string): Promise<void> {
  return writeGeneration(disk, { ...file, refusal, remembered: [] });
}

/** What two reports of one run show together; `known` itself if the other adds nothing. */
function furthest(known: SeenGeneration, other: SeenGeneration): SeenGeneration {
  const { journal } = other;
  const isFurther = journal !== undefined && comparePositions(journal, known.journal ?? [0, 0]) > 0;
  if (!isFurther && other.age <= known.age) return known;
  return { ...known, age: Math.max(known.age, other.age), ...(isFurther ? { journal } : {}) };
}

/** `isByAge`: the generation shows it, and not only the journal's position. */
function rolledBack(what: string, isByAge: boolean): HoldfastError {
  const file = isByAge ? `the file ${generationFile}` : 'the journal in registers';
  const text = `its content is older than ${what}, according to ${file}: it was rolled back to an image, or is an old copy. Put the newest version in its place, or keep its replicas with "holdfast host add-device --adopt"`;
  return new HoldfastError('store-damaged', text);
}
