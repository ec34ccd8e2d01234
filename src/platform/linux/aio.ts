// Batched file I/O: several reads or writes in one io_submit(2), on one of libuv's threads. Nearly all the cost of a
// small read or write is the switch to such a thread and back (8 of 10 us), so a batch shares one. The I/O is not
// asynchronous: without O_DIRECT the kernel performs the requests in turn before the call returns.
//
// This is only a fast path. A request that is not reported as complete must be repeated with an ordinary call, which
// also reports errors. Reads use `RWF_NOWAIT`, so that one cache miss does not delay the others. docs/internals/decisions/0011
// explains why the event loop does not make the call itself.

import { endianness } from 'node:os';
import koffi from 'koffi';

export interface FileCall {
  readonly offset: number;
  readonly bytes: Uint8Array;
}

type Kind = 'read' | 'write';
/** For each call, whether it was done whole; null if the kernel took none. */
type Done = (whole: readonly boolean[] | null) => void;

/** Calls at once. */
export const maxBatch = 32;
/** Batches at once; more would only wait for threads. */
const maxRunning = 16;

const iocbBytes = 64;
const eventBytes = 32;
const opcodes = { read: 0, write: 1 } as const;
const nowait = 8;

/** The numbers of io_setup, io_getevents and io_submit. */
const numbers: { readonly [arch: string]: readonly [number, number, number] } = {
  x64: [206, 208, 209],
  arm64: [0, 4, 2],
};
const [setupNumber, geteventsNumber, submitNumber] = numbers[process.arch] ?? [];

const libc = koffi.load('libc.so.6');
const setup = libc.func('long syscall(long number, unsigned int events, void *context)');
const submit = libc.func('long syscall(long number, uint64_t context, long count, void *iocbs)');
const getevents = libc.func(
  'long syscall(long number, uint64_t context, long least, long most, void *events, void *timeout)',
);

/** A context of the kernel with the memory that it reads from and writes to; used by one batch at a time. */
class Slot {
  /** Null if the kernel gives no context, or the numbers of its calls are not known for this machine. */
  static make(): Slot | null {
    if (setupNumber === undefined || endianness() !== 'LE') return null;
    const context = new BigUint64Array(1);
    return setup(setupNumber, maxBatch, context) === 0 ? new Slot(context[0] as bigint) : null;
  }

  readonly #context: bigint;
  readonly #iocbs = new DataView(new ArrayBuffer(maxBatch * iocbBytes));
  readonly #pointers = new BigUint64Array(maxBatch);
  readonly #events = new DataView(new ArrayBuffer(maxBatch * eventBytes));

  private constructor(context: bigint) {
    this.#context = context;
    const base = koffi.address(new Uint8Array(this.#iocbs.buffer));
    for (let index = 0; index < maxBatch; index += 1) {
      this.#pointers[index] = base + BigInt(index * iocbBytes);
    }
  }

  run(kind: Kind, fd: number, calls: readonly FileCall[], done: Done): void {
    for (const [index, call] of calls.entries()) this.#prepare(index, kind, fd, call);
    submit.async(
      submitNumber,
      this.#context,
      calls.length,
      this.#pointers,
      (error: Error | null, submitted: number) => {
        if (error !== null || submitted <= 0) return done(null);
        const whole = calls.map(() => false);
        this.#collect(submitted, calls, whole, () => done(whole));
      },
    );
  }

  /** `struct iocb` of linux/aio_abi.h. */
  #prepare(index: number, kind: Kind, fd: number, { offset, bytes }: FileCall): void {
    const at = index * iocbBytes;
    const view = this.#iocbs;
    view.setUint32(at, index, true);
    view.setUint32(at + 12, kind === 'read' ? nowait : 0, true);
    view.setUint16(at + 16, opcodes[kind], true);
    view.setInt32(at + 20, fd, true);
    view.setBigUint64(at + 24, koffi.address(bytes), true);
    view.setUint32(at + 32, bytes.length, true);
    view.setUint32(at + 40, offset % 2 ** 32, true);
    view.setUint32(at + 44, Math.floor(offset / 2 ** 32), true);
  }

  /** Collects the results. Nearly always all calls have finished by now; the others are waited for on a thread. This
   * method keeps a reference to the calls, because the kernel uses their memory until they have finished. */
  #collect(
    missing: number,
    calls: readonly FileCall[],
    whole: boolean[],
    done: () => void,
    mayWait = false,
  ): void {
    const landed = (count: number) => {
      for (let index = 0; index < count; index += 1) {
        const { call, result } = this.#event(index);
        whole[call] = result === (calls[call] as FileCall).bytes.length;
      }
      const left = missing - Math.max(0, count);
      if (left === 0) done();
      else this.#collect(left, calls, whole, done, true);
    };
    const least = mayWait ? missing : 0;
    const args = [geteventsNumber, this.#context, least, missing, this.#events, null];
    if (mayWait) getevents.async(...args, (_: Error | null, count: number) => landed(count));
    else landed(getevents(...args));
  }

  /** `struct io_event` of linux/aio_abi.h. */
  #event(index: number): { call: number; result: number } {
    const at = index * eventBytes;
    const call = this.#events.getUint32(at, true);
    return { call, result: Number(this.#events.getBigInt64(at + 16, true)) };
  }
}

let available = true;
let running = 0;
const free: Slot[] = [];

/**
 * Makes up to `maxBatch` calls to one file at once. A call that was not done whole may have been done in part. Returns
 * false if no batch can run now; `done` is then not called.
 */
export function runBatch(kind: Kind, fd: number, calls: readonly FileCall[], done: Done): boolean {
  if (!available || running >= maxRunning) return false;
  const slot = free.pop() ?? Slot.make();
  if (slot === null) {
    available = false;
    return false;
  }
  running += 1;
  slot.run(kind, fd, calls, (whole) => {
    running -= 1;
    free.push(slot);
    done(whole);
  });
  return true;
}
