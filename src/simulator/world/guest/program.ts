// The workload of a simulated guest, for one boot. It reads all disks, then keeps writing, flushing and reading back,
// and checks each read against `DiskTruth`.

import { sumBy } from 'es-toolkit';
import type { Epoch, VmId } from '../../../model/ids.ts';
import type { Timer } from '../../../ports/clock.ts';
import type { DiskActivity, GuestDisk, GuestLaunch } from '../../../ports/guests.ts';
import type { ScenarioWorkload } from '../../../scenario/cluster.ts';
import type { GuestImage } from '../ceph/guest-image.ts';
import type { FileClient } from '../disk/file-client.ts';
import type { DiskClient, SharedDisk } from '../disk/shared-disk.ts';
import type { Process } from '../process.ts';
import type { SeededRandom } from '../random.ts';
import type { LocalStreams } from '../streams.ts';
import type { VirtualTime } from '../time.ts';
import {
  blockBytes,
  type CopiedBlock,
  type DiskTruth,
  type Stamp,
  stampBlock,
  type WriteToken,
} from './disk-truth.ts';
import { NbdClient } from './nbd-client.ts';
import type { OsMemory } from './os.ts';

/** Also what a scenario file cannot ask of a guest. */
export interface Workload extends ScenarioWorkload {
  /** After it has read all disks, the guest uses only the first: nothing is asked of the others for long. */
  readonly usesFirstOnly?: boolean;
  /** How long QEMU does not answer after it was started, as on a loaded host; absent: it answers at once. */
  readonly comesUpMs?: number;
}

/** Who uses a disk: a guest, or a user of `DiskUser`. */
export interface DiskWriter {
  readonly vm: VmId;
  readonly name: string;
  readonly epoch: Epoch;
  /** Whether the disk of this number lies at a path or on Ceph, and is not an object. */
  bypassesStore(number: number): boolean;
  /** The layer that gets its writes to that disk; undefined if the disk has none. */
  topLayer?(number: number): string | undefined;
  hadLayers?(number: number): boolean;
}

export type DisksOfVm = Pick<GuestLaunch, 'vm' | 'name' | 'disks'>;

export interface ProgramSurroundings {
  readonly time: VirtualTime;
  readonly streams: LocalStreams;
  readonly truth: DiskTruth;
  readonly random: SeededRandom;
  readonly workload: Workload;
  readonly diskBytes: readonly number[];
  /** The disk at this path, on storage that all hosts see. */
  sharedDisk(path: string): SharedDisk;
  readonly fileClient?: FileClient;
  /** The reader was given data that it cannot have been given if the disk is correct. */
  misread(reader: DiskWriter, problem: string, read?: CopiedBlock): void;
  resumedStale(guest: DiskWriter, problem: string): void;
  /** One of the writer's writes was acknowledged, as durable or not. */
  acknowledged(writer: DiskWriter, stamp: Stamp, isDurable: boolean): void;
  /** The flush that followed this write was acknowledged. */
  flushed(writer: DiskWriter, stamp: Stamp): void;
}

export interface AttachedDisk {
  /** `disk1` is number 1, whichever other disks the guest has. */
  readonly number: number;
  readonly disk: GuestDisk;
}

export const numberOf = (name: string) => Number(name.replace(/^disk/, ''));

export interface ProgramEvents {
  isHung(): boolean;
  /** Called before each round. False: the guest does nothing for now. */
  mayWork?(): boolean;
  /** It releases no disk for now. */
  keepsDisks?(): boolean;
  read(): void;
  heartbeat(line: string): void;
  gaveUp(): void;
}

/** All that a program remembers between two rounds. A live migration moves it. */
export interface GuestMemory {
  readonly boot: number;
  readonly round: number;
  /** Numbers of the disks that it has read, in the order in which it uses them. */
  readonly known: readonly number[];
  readonly unflushed: readonly (readonly WriteToken[])[];
  readonly isHung: boolean;
  /** Numbers of the disks that it was asked to release. */
  readonly releasing?: readonly number[];
  /** The QEMU driver hands this over with the memory too. */
  readonly wasHeard?: boolean;
  readonly os?: OsMemory;
  readonly service?: { readonly bootedAtMs: number; readonly isBroken: boolean };
}

const quietPollMs = 500;

export class Program {
  /** While it is set, each write waits for it. */
  beforeWrite: ((disk: number, block: number, write: () => void) => void) | null = null;
  /** Called when a write has ended, with or without success. */
  afterWrite: (disk: number, block: number) => void = () => {};
  readonly #with: ProgramSurroundings;
  readonly #process: Process;
  readonly #events: ProgramEvents;
  readonly #writer: DiskWriter;
  /** Numbers of the VM's disks that it uses: the guest may have been started without some. */
  readonly #numbers: number[];
  readonly #clients: DiskClient[];
  /** The writer's disks on Ceph, by name. */
  readonly #images: ReadonlyMap<string, GuestImage>;
  readonly #paths: DiskActivity[] = [];
  /** Disks from this index on were attached while the guest ran, and have not been read yet. */
  #known: number;
  readonly #disks: readonly AttachedDisk[];
  #boot = 0;
  #unflushed: WriteToken[][];
  #round = 0;
  #isOver = false;
  /** A round is in progress. */
  #isBusy = false;
  /** Set while the processors are stopped, or are to stop after this round. */
  #onStopped: (() => void) | null = null;
  #nextRound: Timer | null = null;
  readonly #afterRound: (() => void)[] = [];
  /** The disks that it was asked to release, by number. */
  readonly #releases = new Map<number, () => void>();

  constructor(
    surroundings: ProgramSurroundings,
    process: Process,
    disks: readonly AttachedDisk[],
    writer: DiskWriter,
    events: ProgramEvents,
    images: ReadonlyMap<string, GuestImage> = new Map(),
  ) {
    this.#images = images;
    this.#with = surroundings;
    this.#process = process;
    this.#writer = writer;
    this.#events = events;
    this.#numbers = disks.map((disk) => disk.number);
    this.#clients = disks.map(({ disk }) => this.#open(disk));
    this.#unflushed = disks.map(() => []);
    this.#known = disks.length;
    this.#disks = disks;
  }

  boot(): void {
    this.#boot = this.#with.truth.booted(this.#writer.epoch);
    this.#isBusy = true;
    this.#readAll(0, 0);
  }

  /** Begins no further round, and calls back when no request is in flight. */
  stop(onStopped: () => void): void {
    this.#onStopped = onStopped;
    this.#nextRound?.cancel();
    if (!this.#isBusy) onStopped();
  }

  get isStopped(): boolean {
    return this.#onStopped !== null;
  }

  /** Undoes `stop`. The next round begins as soon as the guard lets the process run. */
  continue(): void {
    if (this.#onStopped === null) return;
    this.#onStopped = null;
    if (!this.#isBusy) this.#continueSoon();
  }

  get memory(): GuestMemory {
    return {
      boot: this.#boot,
      round: this.#round,
      known: this.#numbers.slice(0, this.#known),
      unflushed: this.#unflushed.map((tokens) => [...tokens]),
      isHung: this.#events.isHung(),
      releasing: [...this.#releases.keys()],
    };
  }

  /** Takes the place of `boot` on the target of a migration. */
  resumeFrom(memory: GuestMemory): void {
    this.#boot = memory.boot;
    this.#round = memory.round;
    this.#paths.length = 0;
    // The source may have got its disks in another order. Those at paths are used under the new epoch.
    const isKnown = (number: number) => memory.known.includes(number);
    const order = [...memory.known, ...this.#numbers.filter((number) => !isKnown(number))];
    const clients = order.map((number) => {
      const index = this.#numbers.indexOf(number);
      const { disk } = this.#disks[index] as AttachedDisk;
      return 'socket' in disk ? (this.#clients[index] as DiskClient) : this.#open(disk);
    });
    this.#numbers.splice(0, order.length, ...order);
    this.#clients.splice(0, order.length, ...clients);
    this.#known = memory.known.length;
    this.#unflushed = order.map((_, index) => [...(memory.unflushed[index] ?? [])]);
    this.#continueSoon();
  }

  #continueSoon(): void {
    const { time, truth } = this.#with;
    const check = () => {
      if (this.#isOver || this.isStopped) return;
      const problem = truth.staleness(this.#boot, this.#round);
      if (problem !== null) this.#with.resumedStale(this.#writer, problem);
      this.#work();
    };
    this.#nextRound = time.after(0, check, this.#process);
  }

  /** Its next round reads all disks whole. */
  reread(): void {
    this.#known = 0;
  }

  clientOf(number: number): DiskClient | undefined {
    return this.#clients[this.#numbers.indexOf(number)];
  }

  /** Adds a disk. It is read whole before it is written to, as are the disks that were there at the boot. */
  attach({ number, disk }: AttachedDisk): void {
    if (this.#isOver) return;
    this.#numbers.push(number);
    this.#clients.push(this.#open(disk));
    this.#unflushed.push([]);
  }

  /** In one of its next rounds, flushes the disk, closes it and calls back. */
  release(number: number, done: () => void): void {
    this.#releases.set(number, done);
  }

  #release(number: number, done: () => void): void {
    const disk = this.#numbers.indexOf(number);
    this.#clients[disk]?.flush((error) => {
      if (this.#isOver) return;
      if (error !== 0) return this.#giveUp();
      this.#with.truth.flushed(this.#unflushed[disk] ?? [], this.#boot);
      this.#clients[disk]?.close();
      for (const list of [this.#numbers, this.#clients, this.#unflushed]) list.splice(disk, 1);
      this.#known -= 1;
      this.#releases.delete(number);
      done();
      this.#idle();
    });
  }

  /** The size with which the disk was created. */
  firstSizeOf(number: number): number | undefined {
    return this.#with.truth.renewal(number)?.sizeBytes ?? this.#with.diskBytes[number];
  }

  /** A stalled guest may get late replies from a disk that a later holder of the lock has replaced. */
  #isReplaced(number: number): boolean {
    return this.#writer.epoch < this.#with.truth.replacedAtEpoch(number);
  }

  /** Copies the blocks that the workload uses, and flushes the target. Calls back with an error number, or 0. */
  copyDisk(number: number, target: DiskClient, done: (error: number) => void, index = 0): void {
    if (index >= this.#with.workload.blocks) return target.flush(done);
    const disk = this.#numbers.indexOf(number);
    const offset = this.#blockAt(disk, index) * blockBytes;
    const next = (error: number) =>
      error === 0 ? this.copyDisk(number, target, done, index + 1) : done(error);
    this.#clients[disk]?.read(offset, blockBytes, (data, error) =>
      error === 0 ? target.write(offset, data.slice(), false, next) : done(error),
    );
  }

  /** The former client stays open. */
  useClient(number: number, client: DiskClient): void {
    this.#clients[this.#numbers.indexOf(number)] = client;
  }

  /** Calls back when no request that is in flight now still is. */
  afterRound(then: () => void): void {
    if (this.#isBusy) this.#afterRound.push(then);
    else then();
  }

  #open(disk: GuestDisk): DiskClient {
    const { time, streams } = this.#with;
    if ('socket' in disk) return new NbdClient(time, streams, disk.socket, this.#process);
    const client =
      'path' in disk
        ? this.#with
            .sharedDisk(disk.path)
            .open(this.#writer.epoch, this.#process, this.#with.fileClient)
        : this.#images.get(disk.name);
    if (client === undefined) throw new Error(`${disk.name} is not open`);
    this.#paths.push(client.activity);
    return client;
  }

  get pathActivity(): DiskActivity {
    const sum = (count: (one: DiskActivity) => number) => sumBy(this.#paths, count);
    return { requests: sum((one) => one.requests), inFlight: sum((one) => one.inFlight) };
  }

  /** Numbers of the disks that the program waits for, and that nobody has served for `forMs`. */
  missed(forMs: number): number[] {
    return this.#numbers.filter((_, index) => this.#clients[index]?.isMissed(forMs) === true);
  }

  end(): void {
    this.#isOver = true;
    for (const client of this.#clients) client.close();
  }

  #numberOf(disk: number): number {
    return this.#numbers[disk] ?? disk;
  }

  /** The block of the disk that is number `index` of the workload. */
  #blockAt(disk: number, index: number): number {
    const bytes = this.firstSizeOf(this.#numberOf(disk)) ?? blockBytes;
    const blocks = Math.floor(bytes / blockBytes);
    return Math.floor((index * blocks) / this.#with.workload.blocks);
  }

  #readAll(disk: number, index: number): void {
    const client = this.#clients[disk];
    if (client === undefined || this.#with.workload.blocks === 0) return this.#idle();
    if (index >= this.#with.workload.blocks) return this.#readAll(disk + 1, 0);
    this.#read(disk, index, () => this.#readAll(disk, index + 1));
  }

  #read(disk: number, index: number, then: () => void): void {
    const block = this.#blockAt(disk, index);
    const number = this.#numberOf(disk);
    const isJudged = this.#with.truth.beginRead(this.#boot);
    this.#clients[disk]?.read(block * blockBytes, blockBytes, (data, error) => {
      if (this.#isOver) return;
      if (error !== 0 && this.#with.workload.ignoresReadErrors === true) return then();
      // Like most file systems, it does not touch a disk any more that has failed.
      if (error !== 0) {
        this.#giveUp();
        return this.#events.heartbeat(`disk${number} error ${error}`);
      }
      const isChecked = isJudged() && !this.#isReplaced(number);
      const problem = isChecked ? this.#with.truth.check(number, block, data) : null;
      if (problem !== null)
        this.#with.misread(this.#writer, problem, { disk: number, block, bytes: data });
      this.#events.read();
      then();
    });
  }

  /** Sends a heartbeat, and begins the next round after the interval. */
  #idle(): void {
    if (!this.#events.isHung()) this.#events.heartbeat(`round ${this.#round}`);
    this.#isBusy = false;
    for (const then of this.#afterRound.splice(0)) then();
    if (this.#onStopped !== null) return this.#onStopped();
    const { time, workload } = this.#with;
    const pauseMs = this.#isFilling ? 0 : workload.intervalMs;
    this.#nextRound = time.after(pauseMs, () => this.#work(), this.#process);
  }

  get #isFilling(): boolean {
    const { hotBlocks, blocks } = this.#with.workload;
    return hotBlocks !== undefined && this.#boot === 1 && this.#round <= blocks;
  }

  #giveUp(): void {
    this.#isBusy = false;
    for (const then of this.#afterRound.splice(0)) then();
    this.#events.gaveUp();
    this.#onStopped?.();
  }

  #work(): void {
    if (this.#isOver || this.#isBusy || this.isStopped || this.#events.isHung()) return;
    if (this.#events.mayWork?.() === false) {
      this.#nextRound = this.#with.time.after(quietPollMs, () => this.#work(), this.#process);
      return;
    }
    this.#isBusy = true;
    this.#round += 1;
    const { workload, random, truth } = this.#with;
    truth.beganRound(this.#boot, this.#round);
    if (this.#known < this.#clients.length) {
      const first = this.#known;
      this.#known = this.#clients.length;
      return this.#readAll(first, 0);
    }
    const [leaving] = this.#releases;
    if (leaving !== undefined && this.#events.keepsDisks?.() !== true)
      return this.#release(...leaving);
    if (workload.blocks === 0 || this.#clients.length === 0) return this.#idle();
    const disk = workload.usesFirstOnly === true ? 0 : this.#round % this.#clients.length;
    const index = this.#isFilling
      ? this.#round - 1
      : random.below(workload.hotBlocks ?? workload.blocks);
    const block = this.#blockAt(disk, index);
    if (this.beforeWrite === null) this.#write(disk, block);
    else this.beforeWrite(this.#numberOf(disk), block, () => this.#write(disk, block));
  }

  #write(disk: number, block: number): void {
    const { random, truth } = this.#with;
    const serial = truth.nextSerial();
    const fua = random.chance(0.25);
    const number = this.#numberOf(disk);
    const stamp = { vm: truth.vm, disk: number, block, serial, epoch: this.#writer.epoch };
    const token = truth.write(number, block, serial);
    this.#clients[disk]?.write(block * blockBytes, stampBlock(stamp), fua, (error) => {
      this.afterWrite(number, block);
      if (this.#isOver) return;
      if (error !== 0) return this.#giveUp();
      if (this.#isReplaced(number)) return this.#idle();
      truth.acknowledged(token, fua, this.#boot);
      this.#with.acknowledged(this.#writer, stamp, fua);
      if (!fua) this.#unflushed[disk]?.push(token);
      if (fua || random.chance(0.2)) this.#lookBack(disk);
      else this.#flush(disk, stamp);
    });
  }

  #flush(disk: number, last: Stamp): void {
    const tokens = this.#unflushed[disk] ?? [];
    this.#unflushed[disk] = [];
    this.#clients[disk]?.flush((error) => {
      if (this.#isOver) return;
      if (error !== 0) return this.#giveUp();
      this.#with.truth.flushed(tokens, this.#boot);
      this.#with.flushed(this.#writer, last);
      this.#lookBack(disk);
    });
  }

  #lookBack(disk: number): void {
    const { random, workload } = this.#with;
    if (!random.chance(0.25)) return this.#idle();
    this.#read(disk, random.below(workload.blocks), () => this.#idle());
  }
}
