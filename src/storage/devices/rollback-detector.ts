// Rollback detection: hosts remember the generations of each other's devices. So a device that comes back in an earlier
// state, such as a restored image, is recognised before anything depends on it. See docs/internals/protocols/rollback-detection.md.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import {
  type DeviceGeneration,
  type GenerationFile,
  hasReached,
  nextGeneration,
  readGeneration,
  type SeenGeneration,
  writeGeneration,
} from './generation.ts';
import type { DeviceMessages } from './messages.ts';

/** `mark` records on the device that it was rolled back, so that this is known without the other hosts. It resolves
 * when the mark is durable. */
export type OnRollback = (error: HoldfastError, mark: () => Promise<void>) => void;

interface Opened {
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

interface RollbackDetectorOptions {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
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

  constructor(options: RollbackDetectorOptions) {
    this.#options = options;
    this.#peer = typedPeer<DeviceMessages>(options.peer);
    this.#run = options.random.stream('run').id();
    this.#peer.onSession((host, up) => {
      if (!up) return;
      const reported = [...this.#open].filter(({ isPublished }) => isPublished);
      const ofHost = this.#remembered.filter((one) => one.host === host);
      this.#send([host], reported, ofHost);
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
    return void (await this.#examined(disk, device));
  }

  /** To be called with each device that is opened, before anything on it is used. Rejects as `check` does. If the
   * device turns out later to be rolled back, `onRollback` is called, once. The returned function is to be called when
   * the device is released. */
  async opened(disk: LocalDisk, device: StoreId, onRollback: OnRollback): Promise<() => void> {
    const file = await this.#examined(disk, device);
    const one: Opened = { disk, onRollback, file, isPublished: false, advancing: null };
    this.#open.add(one);
    return () => void this.#open.delete(one);
  }

  stop(): void {
    this.#timer?.cancel();
  }

  #otherHosts(): HostId[] {
    return this.#peer.connected().filter((host) => host !== this.#peer.self);
  }

  #remember(one: SeenGeneration): void {
    const isSame = ({ device, run }: SeenGeneration) => device === one.device && run === one.run;
    if (this.#remembered.some((known) => isSame(known) && known.age >= one.age)) return;
    this.#remembered = [...this.#remembered.filter((known) => !isSame(known)), one].slice(
      -maxRemembered,
    );
  }

  /** Returns the remembered generations that the device's history lacks. If there are none, only its latest generation
   * is remembered from now on. */
  #missingFrom(host: HostId, age: DeviceGeneration): readonly SeenGeneration[] {
    const { device } = age;
    const lacking = this.#remembered.filter(
      (one) => one.device === device && !hasReached(age, one),
    );
    const latest = age.runs.at(-1);
    if (lacking.length === 0 && latest !== undefined) {
      this.#remembered = this.#remembered.filter((one) => one.device !== device);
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
      if (device === undefined || hasReached(device.file, one)) continue;
      this.#open.delete(device);
      const error = rolledBack(`${from} remembers`);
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
    const { disk, file } = one;
    try {
      // A device that was unmounted a moment ago must not get a generation file in its empty mount point.
      const found = await readGeneration(disk, file.device, clock.wallTime());
      const isDamaged = found.beforeThem > file.beforeThem;
      if (isDamaged || found.runs.length >= file.runs.length) {
        const advanced = { ...nextGeneration(file, this.#run), remembered: this.#remembered };
        await writeGeneration(disk, advanced);
        one.file = advanced;
        one.isPublished = true;
        this.#missingFrom(this.#peer.self, advanced);
        this.#send(this.#otherHosts(), [one], []);
      }
    } catch (error) {
      log.debug(`cannot advance the generation of a device: ${String(error)}`);
    }
    one.advancing = null;
  }

  async #examined(disk: LocalDisk, device: StoreId): Promise<GenerationFile> {
    const file = await readGeneration(disk, device, this.#options.clock.wallTime());
    this.#learn(this.#peer.self, file.remembered);
    if (file.refusal !== null) throw new HoldfastError('store-damaged', file.refusal);
    if (this.#missingFrom(this.#peer.self, file).length === 0) return file;
    const error = rolledBack('it was');
    await refuse(disk, file, error.message);
    throw error;
  }
}

/** Writes less than was in the file before, so a full device takes it, too. */
function refuse(disk: LocalDisk, file: GenerationFile, refusal: string): Promise<void> {
  return writeGeneration(disk, { ...file, refusal, remembered: [] });
}

function rolledBack(what: string): HoldfastError {
  const text = `its content is older than ${what}: it was rolled back to an image, or is an old copy. Put the newest version in its place, or empty it`;
  return new HoldfastError('store-damaged', text);
}
