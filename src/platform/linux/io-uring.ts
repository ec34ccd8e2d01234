// Single reads and small allocations through io_uring(7), with one ring for each thread. Handing a call to a thread of the
// kernel costs less than handing it to one of libuv's.
//
// Each call has `IOSQE_ASYNC`. Without it the kernel begins the read on the event loop, which then waits for the file's
// metadata, and so hangs with the device (docs/internals/decisions/0011). This is only a fast path: a read that is not
// reported as whole must be repeated with an ordinary call, which also reports errors.

import { closeSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import koffi from 'koffi';
import { atEndOfTurn } from '../turn.ts';

type Done = (isWhole: boolean) => void;

/** Calls at once. The kernel may start as many threads, so no read waits behind those of a hung device. */
const maxReads = 128;
/** Allocations count against no device's limit, so those of a hung device must leave room for reads. */
const maxAllocations = maxReads / 2;
const noTarget = new Uint8Array(0);
const keepAliveMs = 100;

// From linux/io_uring.h.
const calls = { setup: 425, enter: 426, register: 427 } as const;
/** Indexes of 32-bit words in `struct io_uring_params`. */
const param = { cqEntries: 1, flags: 2, sqTail: 11, cqHead: 20, cqTail: 21, cqes: 25 } as const;
const paramWords = 30;
/** IORING_SETUP_CQSIZE | IORING_SETUP_COOP_TASKRUN, which needs Linux 5.19. */
const setupFlags = (1 << 3) | (1 << 8);
const registerMaxWorkers = 19;
const sqesOffset = 0x10000000;
const sqeBytes = 64;
const cqeWords = 4;
const opcodes = { allocate: 17, read: 22 } as const;
/** FALLOC_FL_KEEP_SIZE */
const keepSize = 1;
const sqeAsync = 1 << 4;

const libc = koffi.load('libc.so.6');
const setup = libc.func('long syscall(long number, long entries, void *params)');
const enter = libc.func(
  'long syscall(long number, long ring, long count, long least, long flags, long mask, long size)',
);
const register = libc.func('long syscall(long number, long ring, long what, void *to, long count)');
const mmap = libc.func(
  'void *mmap(void *at, size_t bytes, int prot, int flags, int fd, long from)',
);

/** ext4, XFS and Btrfs. On a file system whose files can be polled, such as FUSE, the kernel may repeat a read on the
 * thread that submitted it. */
const suitableTypes = [0xef53, 0x58465342, 0x9123683e];

export async function suitsRing(folder: string): Promise<boolean> {
  const found = await statfs(folder).catch(() => null);
  return found !== null && suitableTypes.includes(found.type >>> 0);
}

function mapped(fd: number, bytes: number, offset: number): ArrayBuffer | null {
  const [readWrite, shared] = [3, 1];
  const memory: unknown = mmap(null, bytes, readWrite, shared, fd, offset);
  return BigInt.asIntN(64, koffi.address(memory)) === -1n ? null : koffi.view(memory, bytes);
}

/** Pooled buffers come back again and again. */
const addresses = new WeakMap<Uint8Array, bigint>();

function addressOf(bytes: Uint8Array): bigint {
  let address = addresses.get(bytes);
  if (address === undefined) addresses.set(bytes, (address = koffi.address(bytes)));
  return address;
}

/** Its submission queue has one entry, because the kernel takes each read at once. */
class Ring {
  /** Null if the kernel is too old or forbids io_uring. */
  static make(): Ring | null {
    if (process.arch !== 'x64' && process.arch !== 'arm64') return null;
    const params = new Uint32Array(paramWords);
    params[param.cqEntries] = maxReads;
    params[param.flags] = setupFlags;
    const fd: number = setup(calls.setup, 1, params);
    if (fd < 0) return null;
    const threads = Uint32Array.of(maxReads, 0);
    if (register(calls.register, fd, registerMaxWorkers, threads, 2) === 0) {
      const queues = mapped(fd, (params[param.cqes] as number) + maxReads * cqeWords * 4, 0);
      const sqe = queues && mapped(fd, sqeBytes, sqesOffset);
      if (queues && sqe) return new Ring(fd, params, queues, sqe);
    }
    closeSync(fd);
    return null;
  }

  readonly #fd: number;
  readonly #words: Int32Array;
  /** Indexes in `#words`. */
  readonly #at: Record<'sqTail' | 'cqHead' | 'cqTail' | 'cqes', number>;
  readonly #sqe: DataView;
  readonly #poll: ReturnType<typeof koffi.node.poll>;
  /** By slot. The kernel writes to a target until its read has completed, so the reference must be kept. */
  readonly #reads: ({ readonly target: Uint8Array; readonly done: Done } | null)[] = [];
  #allocations = 0;
  readonly #freeSlots = Array.from({ length: maxReads }, (_, index) => maxReads - 1 - index);
  #keepsAlive = false;

  private constructor(fd: number, params: Uint32Array, queues: ArrayBuffer, sqe: ArrayBuffer) {
    const at = (name: keyof typeof param): number => (params[param[name]] as number) / 4;
    this.#fd = fd;
    this.#words = new Int32Array(queues);
    this.#at = {
      sqTail: at('sqTail'),
      cqHead: at('cqHead'),
      cqTail: at('cqTail'),
      cqes: at('cqes'),
    };
    this.#sqe = new DataView(sqe);
    this.#sqe.setUint8(1, sqeAsync);
    this.#poll = koffi.node.poll(fd, { readable: true }, () => this.#onReadable());
    this.#poll.unref();
    // koffi aborts the process if it calls back into a thread that an exception is ending, and nobody logs the cause.
    process.once('exit', () => this.#poll.stop());
  }

  read(fd: number, offset: number, target: Uint8Array, done: Done): boolean {
    this.#describe(opcodes.read, addressOf(target), target.length);
    return this.#submit(fd, offset, target, done);
  }

  allocate(fd: number, offset: number, length: number, done: Done): boolean {
    if (this.#allocations >= maxAllocations) return false;
    // This call has its length in the place of an address, and its mode in that of a length. Its result is 0.
    this.#describe(opcodes.allocate, BigInt(length), keepSize);
    const isTaken = this.#submit(fd, offset, noTarget, (isDone) => {
      this.#allocations -= 1;
      done(isDone);
    });
    if (isTaken) this.#allocations += 1;
    return isTaken;
  }

  #describe(opcode: number, address: bigint, length: number): void {
    this.#sqe.setUint8(0, opcode);
    this.#sqe.setBigUint64(16, address, true);
    this.#sqe.setUint32(24, length, true);
  }

  #submit(fd: number, offset: number, target: Uint8Array, done: Done): boolean {
    const slot = this.#freeSlots.pop();
    if (slot === undefined) return false;
    const sqe = this.#sqe;
    sqe.setInt32(4, fd, true);
    sqe.setUint32(8, offset % 2 ** 32, true);
    sqe.setUint32(12, Math.floor(offset / 2 ** 32), true);
    sqe.setUint32(32, slot, true);
    Atomics.add(this.#words, this.#at.sqTail, 1);
    if (enter(calls.enter, this.#fd, 1, 0, 0, 0, 0) !== 1) {
      Atomics.sub(this.#words, this.#at.sqTail, 1);
      this.#freeSlots.push(slot);
      return false;
    }
    this.#reads[slot] = { target, done };
    if (!this.#keepsAlive) this.#keepAlive();
    return true;
  }

  /** The thread must not end while the kernel may write to its memory. A timer costs less than to reference the poll
   * for each read. */
  #keepAlive(): void {
    this.#keepsAlive = this.#freeSlots.length < maxReads;
    if (this.#keepsAlive) setTimeout(() => this.#keepAlive(), keepAliveMs);
  }

  /** koffi calls this outside of Node's callback scope: an exception would be lost, and promises would settle only with
   * the next event. */
  #onReadable(): void {
    try {
      this.#collect();
      atEndOfTurn(() => {});
    } catch (error) {
      setImmediate(() => {
        throw error;
      });
    }
  }

  #collect(): void {
    const words = this.#words;
    const { cqHead, cqTail, cqes } = this.#at;
    const tail = Atomics.load(words, cqTail);
    while (words[cqHead] !== tail) {
      const cqe = cqes + ((words[cqHead] as number) & (maxReads - 1)) * cqeWords;
      const slot = words[cqe] as number;
      const result = words[cqe + 2];
      Atomics.add(words, cqHead, 1);
      const read = this.#reads[slot];
      this.#reads[slot] = null;
      this.#freeSlots.push(slot);
      read?.done(result === read.target.length);
    }
  }
}

/** Undefined until the first call. */
let ring: Ring | null | undefined;

/** Returns false if the read cannot be made in this way now; `done` is then not called. */
export function readByRing(fd: number, offset: number, target: Uint8Array, done: Done): boolean {
  if (ring === undefined) ring = Ring.make();
  return ring?.read(fd, offset, target, done) ?? false;
}

/** As `allocateExactly`. Returns false if the call cannot be made in this way now; `done` is then not called. */
export function allocateByRing(fd: number, offset: number, length: number, done: Done): boolean {
  if (ring === undefined) ring = Ring.make();
  return ring?.allocate(fd, offset, length, done) ?? false;
}
