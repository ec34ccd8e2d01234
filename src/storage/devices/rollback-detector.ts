// Rollback detection: hosts remember the generations of each other's devices. So a device that comes back in an earlier
// state, such as a restored image, is recognised before anything depends on it. See docs/internals/protocols/rollback-detection.md.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import type { Peer } from '../../peer/peer.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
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

export interface RollbackDetector {
  /** Rejects with `store-damaged` if the device's generation is lower than some host remembers, and marks the
   * device. */
  check(disk: LocalDisk, device: StoreId): Promise<void>;
  /** To be called with each device that is opened, before anything on it is used. Rejects as `check` does. If the
   * device turns out later to be rolled back, `onRollback` is called, once. The returned function is to be called when
   * the device is released. */
  opened(disk: LocalDisk, device: StoreId, onRollback: OnRollback): Promise<() => void>;
  stop(): void;
}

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

/** Must be created before anything else listens to the peer's sessions, so that the remembered generations are sent
 * first. */
export function createRollbackDetector(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly intervalMs: number;
}): RollbackDetector {
  const { clock, log } = options;
  const peer = typedPeer<DeviceMessages>(options.peer);
  const run = options.random.stream('run').id();
  /** Remembered generations of all devices, this host's included. A device whose history has forked has one per
   * branch. */
  let remembered: readonly SeenGeneration[] = [];
  const open = new Set<Opened>();
  let timer: Timer | null = null;

  const otherHosts = () => peer.connected().filter((host) => host !== peer.self);

  function remember(one: SeenGeneration): void {
    const isSame = ({ device, run }: SeenGeneration) => device === one.device && run === one.run;
    if (remembered.some((known) => isSame(known) && known.age >= one.age)) return;
    remembered = [...remembered.filter((known) => !isSame(known)), one].slice(-maxRemembered);
  }

  /** Returns the remembered generations that the device's history lacks. If there are none, only its latest generation
   * is remembered from now on. */
  function missingFrom(host: HostId, age: DeviceGeneration): readonly SeenGeneration[] {
    const { device } = age;
    const lacking = remembered.filter((one) => one.device === device && !hasReached(age, one));
    const latest = age.runs.at(-1);
    if (lacking.length === 0 && latest !== undefined) {
      remembered = remembered.filter((one) => one.device !== device);
      remember({ device, host, run: latest[0], age: latest[1] });
    }
    return lacking;
  }

  function send(
    hosts: readonly HostId[],
    reported: readonly Opened[],
    what: readonly SeenGeneration[],
  ) {
    const ages = reported.map(({ file: { device, runs, beforeThem } }) => ({
      device,
      runs,
      beforeThem,
    }));
    peer.sendAll(hosts, 'storage.ages', { ages, remembered: what });
  }

  peer.onSession((host, up) => {
    if (!up) return;
    const reported = [...open].filter(({ isPublished }) => isPublished);
    const ofHost = remembered.filter((one) => one.host === host);
    send([host], reported, ofHost);
  });

  peer.on('storage.ages', (from, message) => {
    const lacking = message.ages.flatMap((age) => missingFrom(from, age));
    if (lacking.length > 0) send([from], [], lacking);
    learn(from, message.remembered);
    // Generations do not advance while no other host is connected to remember them.
    timer ??= clock.after(Math.min(settlingMs, options.intervalMs), advance);
  });

  function learn(from: HostId, reported: readonly SeenGeneration[]): void {
    for (const one of reported) {
      remember(one);
      const device = [...open].find(({ file }) => file.device === one.device);
      if (device === undefined || hasReached(device.file, one)) continue;
      open.delete(device);
      const error = rolledBack(`${from} remembers`);
      device.onRollback(error, () => mark(device, error.message));
    }
  }

  async function mark(one: Opened, refusal: string): Promise<void> {
    await one.advancing;
    try {
      await refuse(one.disk, one.file, refusal);
    } catch (error) {
      log.warn(`cannot mark a device as rolled back: ${String(error)}`);
      await new Promise<void>((resolve) => {
        timer?.cancel();
        timer = clock.after(markRetryMs, resolve);
      });
      await mark(one, refusal);
    }
  }

  function advance(): void {
    timer = clock.after(options.intervalMs, advance);
    if (otherHosts().length === 0) return;
    for (const one of open) one.advancing ??= advanceOne(one);
  }

  async function advanceOne(one: Opened): Promise<void> {
    const { disk, file } = one;
    try {
      // A device that was unmounted a moment ago must not get a generation file in its empty mount point.
      const found = await readGeneration(disk, file.device, clock.wallTime());
      const isDamaged = found.beforeThem > file.beforeThem;
      if (isDamaged || found.runs.length >= file.runs.length) {
        const advanced = { ...nextGeneration(file, run), remembered };
        await writeGeneration(disk, advanced);
        one.file = advanced;
        one.isPublished = true;
        missingFrom(peer.self, advanced);
        send(otherHosts(), [one], []);
      }
    } catch (error) {
      log.debug(`cannot advance the generation of a device: ${String(error)}`);
    }
    one.advancing = null;
  }

  async function examined(disk: LocalDisk, device: StoreId): Promise<GenerationFile> {
    const file = await readGeneration(disk, device, clock.wallTime());
    learn(peer.self, file.remembered);
    if (file.refusal !== null) throw new HoldfastError('store-damaged', file.refusal);
    if (missingFrom(peer.self, file).length === 0) return file;
    const error = rolledBack('it was');
    await refuse(disk, file, error.message);
    throw error;
  }

  return {
    check: async (disk, device) => void (await examined(disk, device)),
    async opened(disk, device, onRollback) {
      const file = await examined(disk, device);
      const one: Opened = { disk, onRollback, file, isPublished: false, advancing: null };
      open.add(one);
      return () => void open.delete(one);
    },
    stop: () => timer?.cancel(),
  };
}

/** Writes less than was in the file before, so a full device takes it, too. */
function refuse(disk: LocalDisk, file: GenerationFile, refusal: string): Promise<void> {
  return writeGeneration(disk, { ...file, refusal, remembered: [] });
}

function rolledBack(what: string): HoldfastError {
  const text = `its content is older than ${what}: it was rolled back to an image, or is an old copy. Put the newest version in its place, or empty it`;
  return new HoldfastError('store-damaged', text);
}
