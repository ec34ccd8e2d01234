// The worker threads of one simulated daemon. Each is a process of its own that dies with the daemon, and can get stuck
// alone. Messages between threads keep their order and take a seeded time, now and then a long one.

import type { LocalDisk } from '../../../ports/disk.ts';
import type {
  Channel,
  DataConnection,
  StartedWorker,
  WorkerPorts,
  WorkerThreads,
} from '../../../ports/workers.ts';
import { runWorker } from '../../../storage/workers/worker/worker.ts';
import type { AttachedDisk } from '../disk/attached-disk.ts';
import type { Process } from '../process.ts';
import type { SeededRandom } from '../random.ts';
import type { VirtualTime } from '../time.ts';

const hopMs = 0.05;
/** The receiving thread is busy, or is not scheduled. */
const lateChance = 0.02;
const maxLateMs = 20;
const maxStartMs = 50;

export interface ThreadSurroundings {
  readonly time: VirtualTime;
  readonly random: SeededRandom;
  readonly daemon: Process;
  readonly count: number;
  readonly shuffleMs: number | undefined;
  ports(thread: Process): Pick<WorkerPorts, 'log' | 'probe' | 'streams'>;
  connect(thread: Process, ...call: Parameters<WorkerPorts['network']['connect']>): void;
  abort(reason: string): void;
}

export interface VirtualThread {
  readonly process: Process;
  accept: (connection: DataConnection) => void;
}

export class VirtualThreads implements WorkerThreads {
  readonly count: number;
  shuffleMs: number | undefined;
  /** What a chunk from a guest adds to its worker's measured load. It slows nothing down. */
  chunkMs = 0.03;
  readonly running = new Map<number, VirtualThread>();
  readonly #openFiles = new Set<{ readonly name: string; readonly thread: Process }>();
  readonly #world: ThreadSurroundings;

  constructor(world: ThreadSurroundings) {
    this.#world = world;
    this.count = world.count;
    this.shuffleMs = world.shuffleMs;
  }

  start(index: number): StartedWorker {
    const { time, random, daemon } = this.#world;
    const process = daemon.newThread();
    const thread: VirtualThread = { process, accept: (connection) => connection.close() };
    const toWorker = this.#pipe(daemon, process, time.now() + random.next() * maxStartMs);
    const toControl = this.#pipe(process, daemon, 0);
    this.running.set(index, thread);
    runWorker({
      ...this.#world.ports(process),
      clock: process,
      busyMs: () => process.chunksRead * this.chunkMs,
      channel: { post: toControl.post, onMessage: toWorker.onMessage },
      network: {
        connect: (...call) => this.#world.connect(process, ...call),
        onConnection: (accept) => (thread.accept = accept),
      },
      openDevice: (shared) => ({
        disk: this.#checked((shared as AttachedDisk).inThread(process), process),
        close() {},
      }),
    });
    return {
      channel: { post: toWorker.post, onMessage: toControl.onMessage },
      stop: () => void this.running.delete(index),
    };
  }

  sharedMemory(bytes: number): ArrayBufferLike {
    return new ArrayBuffer(bytes);
  }

  abort(reason: string): void {
    this.#world.abort(reason);
  }

  /** Fails the daemon if two workers have the data of one component open. */
  #checked(disk: LocalDisk, thread: Process): LocalDisk {
    const open = disk.open.bind(disk);
    disk.open = async (name, options) => {
      const file = await open(name, options);
      if (!name.endsWith('.data')) return file;
      if ([...this.#openFiles].some((one) => one.name === name && one.thread !== thread)) {
        thread.defer(() => {
          throw new Error(`${name} is open in two workers`);
        });
      }
      const entry = { name, thread };
      const close = file.close.bind(file);
      this.#openFiles.add(entry);
      file.close = () => close().finally(() => this.#openFiles.delete(entry));
      return file;
    };
    return disk;
  }

  /** One direction of a channel. */
  #pipe(from: Process, to: Process, notBeforeMs: number): Channel {
    const { time, random } = this.#world;
    const queue: unknown[] = [];
    let lastMs = notBeforeMs;
    let receive: (message: unknown) => void = () => {};
    // A thread that thaws runs what waited after what is due at that moment, so the queue decides the order.
    const deliver = () => receive(queue.shift());
    return {
      post(message) {
        if (!from.isAlive) return;
        const delayMs = random.next() * (random.chance(lateChance) ? maxLateMs : hopMs);
        lastMs = Math.max(lastMs, time.now() + delayMs);
        queue.push(message);
        time.after(lastMs - time.now(), deliver, to);
      },
      onMessage: (handler) => (receive = handler),
    };
  }
}
