// Hosts remember for each other how old their devices are. So a device that comes back in an earlier state is
// recognised before anything rests on it. See docs/protocols/age.md.

import { HoldfastError } from '../../model/errors.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import type { Peer } from '../../peer/peer.ts';
import { typedPeer } from '../../peer/typed-peer.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import type { LocalDisk } from '../../ports/disk.ts';
import type { Log } from '../../ports/log.ts';
import type { Random } from '../../ports/random.ts';
import {
  type AgeFile,
  type DeviceAge,
  hasLived,
  older,
  type Remembered,
  readAge,
  writeAge,
} from './generation.ts';
import type { DeviceMessages } from './messages.ts';

/** `note` writes onto the device that it is too old, so that this is known when the others are not asked any more. It
 * resolves when that is durable. */
export type TooOld = (error: HoldfastError, note: () => Promise<void>) => void;

export interface Ages {
  /** Rejects with `store-damaged` if the device is older than somebody remembers. It says so itself from then on. */
  check(disk: LocalDisk, device: StoreId): Promise<void>;
  /**
   * To be called with each device that is opened, before anything on it is used. Rejects as `check` does. If the device
   * turns out to be too old later, `tooOld` is called, once. The returned function is to be called when the device is
   * let go.
   */
  opened(disk: LocalDisk, device: StoreId, tooOld: TooOld): Promise<() => void>;
  stop(): void;
}

interface Opened {
  readonly disk: LocalDisk;
  readonly tooOld: TooOld;
  file: AgeFile;
  /** The device has grown older since it was opened, so others may be told its age. */
  isTold: boolean;
  /** Null: the device is not growing older at present. */
  growing: Promise<void> | null;
}

/** More than any cluster has; the newest are kept. */
const mostRemembered = 1000;
/** A device first grows older this long after another host is first heard: all who remember it have spoken by then. */
const settlingMs = 2000;
const noteAgainMs = 5000;

/** Must be created before anybody else listens to the peer's sessions, so that what is remembered is sent first. */
export function createAges(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly intervalMs: number;
}): Ages {
  const { clock, log } = options;
  const peer = typedPeer<DeviceMessages>(options.peer);
  const run = options.random.stream('run').id();
  /** What is remembered of others' devices and of this host's own. A device with two lives has an entry for each. */
  let remembered: readonly Remembered[] = [];
  const open = new Set<Opened>();
  let timer: Timer | null = null;

  const othersThere = () => peer.connected().filter((host) => host !== peer.self);

  function remember(one: Remembered): void {
    const isSame = ({ device, run }: Remembered) => device === one.device && run === one.run;
    if (remembered.some((known) => isSame(known) && known.age >= one.age)) return;
    remembered = [...remembered.filter((known) => !isSame(known)), one].slice(-mostRemembered);
  }

  /** Returns what the device was known to have lived through, and has not. If there is none, only the device's latest
   * age is remembered from now on. */
  function disputed(host: HostId, age: DeviceAge): readonly Remembered[] {
    const { device } = age;
    const lacking = remembered.filter((one) => one.device === device && !hasLived(age, one));
    const latest = age.runs.at(-1);
    if (lacking.length === 0 && latest !== undefined) {
      remembered = remembered.filter((one) => one.device !== device);
      remember({ device, host, run: latest[0], age: latest[1] });
    }
    return lacking;
  }

  function tell(hosts: readonly HostId[], told: readonly Opened[], what: readonly Remembered[]) {
    const ages = told.map(({ file: { device, runs, beforeThem } }) => ({
      device,
      runs,
      beforeThem,
    }));
    peer.sendAll(hosts, 'storage.ages', { ages, remembered: what });
  }

  peer.onSession((host, up) => {
    if (!up) return;
    const told = [...open].filter(({ isTold }) => isTold);
    const ofHost = remembered.filter((one) => one.host === host);
    tell([host], told, ofHost);
  });

  peer.on('storage.ages', (from, message) => {
    const lacking = message.ages.flatMap((age) => disputed(from, age));
    if (lacking.length > 0) tell([from], [], lacking);
    learn(from, message.remembered);
    // Devices do not grow older while no other host is there to hear it.
    timer ??= clock.after(Math.min(settlingMs, options.intervalMs), grow);
  });

  function learn(from: HostId, told: readonly Remembered[]): void {
    for (const one of told) {
      remember(one);
      const device = [...open].find(({ file }) => file.device === one.device);
      if (device === undefined || hasLived(device.file, one)) continue;
      open.delete(device);
      const error = olderThan(`${from} remembers`);
      device.tooOld(error, () => note(device, error.message));
    }
  }

  async function note(one: Opened, refusal: string): Promise<void> {
    await one.growing;
    try {
      await refuse(one.disk, one.file, refusal);
    } catch (error) {
      log.warn(`cannot mark a device as rolled back: ${String(error)}`);
      await new Promise<void>((resolve) => {
        timer?.cancel();
        timer = clock.after(noteAgainMs, resolve);
      });
      await note(one, refusal);
    }
  }

  function grow(): void {
    timer = clock.after(options.intervalMs, grow);
    if (othersThere().length === 0) return;
    for (const one of open) one.growing ??= growOne(one);
  }

  async function growOne(one: Opened): Promise<void> {
    const { disk, file } = one;
    try {
      // A device that was unmounted a moment ago must not live on in the empty folder in its place.
      const found = await readAge(disk, file.device, clock.wallTime());
      const isDamaged = found.beforeThem > file.beforeThem;
      if (isDamaged || found.runs.length >= file.runs.length) {
        const grown = { ...older(file, run), remembered };
        await writeAge(disk, grown);
        one.file = grown;
        one.isTold = true;
        disputed(peer.self, grown);
        tell(othersThere(), [one], []);
      }
    } catch (error) {
      log.debug(`cannot advance the generation of a device: ${String(error)}`);
    }
    one.growing = null;
  }

  async function examined(disk: LocalDisk, device: StoreId): Promise<AgeFile> {
    const file = await readAge(disk, device, clock.wallTime());
    learn(peer.self, file.remembered);
    if (file.refusal !== null) throw new HoldfastError('store-damaged', file.refusal);
    if (disputed(peer.self, file).length === 0) return file;
    const error = olderThan('it was');
    await refuse(disk, file, error.message);
    throw error;
  }

  return {
    check: async (disk, device) => void (await examined(disk, device)),
    async opened(disk, device, tooOld) {
      const file = await examined(disk, device);
      const one: Opened = { disk, tooOld, file, isTold: false, growing: null };
      open.add(one);
      return () => void open.delete(one);
    },
    stop: () => timer?.cancel(),
  };
}

/** Writes less than was in the file before, so a full device takes it, too. */
function refuse(disk: LocalDisk, file: AgeFile, refusal: string): Promise<void> {
  return writeAge(disk, { ...file, refusal, remembered: [] });
}

function olderThan(what: string): HoldfastError {
  const text = `its content is older than ${what}: it was rolled back to an image, or is an old copy. Put the newest version in its place, or empty it`;
  return new HoldfastError('store-damaged', text);
}
