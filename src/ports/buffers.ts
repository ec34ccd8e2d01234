// Reference-counted buffers for disk data, which travel through the ports. Allocating, zeroing and collecting a buffer
// for each request costs more than all else that is done with its bytes.
//
// Whoever is given a buffer to keep (the payload of a frame, the result of a read) has one reference, and may release it
// once. To forget that is safe: the garbage collector then takes the buffer. So after a timeout, or wherever it is not
// certain that all users are done, nothing is released. Any view of a buffer stands for all of it, and bytes that are
// not from the pool are ignored.
//
// Each thread has its own pool. A buffer that is copied or transferred to another thread is an ordinary one there.

/** Capacities are 4 KiB to 4 MiB in powers of two, each with room for the header of a frame. */
const minShift = 12;
const maxShift = 22;
const headerBytes = 1024;
/** Beyond this the free buffers are dropped, so that the pool follows a change of request sizes. */
const maxFreeBytes = 64 * 1024 * 1024;
const poison = 0xdb;

interface PooledBuffer {
  readonly whole: Uint8Array;
  readonly sizeClass: number;
  /** The view that was last handed out. Most requests have the length of the one before. */
  view: Uint8Array;
  references: number;
}

const pooled = new WeakMap<ArrayBufferLike, PooledBuffer>();
const free = Array.from({ length: maxShift - minShift + 1 }, (): PooledBuffer[] => []);
let freeBytes = 0;
let isPoisoning = false;

/** Returns a buffer with one reference. It may hold the data of another disk: the caller must overwrite all of it. */
export function takeBuffer(length: number): Uint8Array {
  const shift = 32 - Math.clz32(Math.max(2 ** minShift, length - headerBytes) - 1);
  if (shift > maxShift) return new Uint8Array(length);
  const sizeClass = shift - minShift;
  let buffer = free[sizeClass]?.pop();
  if (buffer === undefined) {
    const whole = new Uint8Array(2 ** shift + headerBytes);
    if (isPoisoning) whole.fill(poison);
    buffer = { whole, sizeClass, view: whole, references: 0 };
    pooled.set(whole.buffer, buffer);
  } else freeBytes -= buffer.whole.length;
  buffer.references = 1;
  if (buffer.view.length !== length) buffer.view = buffer.whole.subarray(0, length);
  return buffer.view;
}

/** Adds a reference, for a user that may outlast the caller. */
export function retainBuffer(bytes: Uint8Array): void {
  const buffer = inUse(bytes);
  if (buffer !== undefined) buffer.references += 1;
}

/** Gives up a reference. The caller must not touch the bytes afterwards, unless it has another. */
export function releaseBuffer(bytes: Uint8Array): void {
  const buffer = inUse(bytes);
  if (buffer === undefined) return;
  buffer.references -= 1;
  if (buffer.references > 0) return;
  if (isPoisoning) buffer.view.fill(poison);
  if (freeBytes >= maxFreeBytes) {
    for (const list of free) list.length = 0;
    freeBytes = 0;
  }
  freeBytes += buffer.whole.length;
  free[buffer.sizeClass]?.push(buffer);
}

/** From now on free buffers are overwritten, so that a use after the last release shows as wrong data. For tests. */
export function poisonFreeBuffers(): void {
  isPoisoning = true;
}

function inUse(bytes: Uint8Array): PooledBuffer | undefined {
  // A buffer that was transferred to another thread is empty here, and so never returns to the pool.
  if (bytes.length === 0) return undefined;
  const buffer = pooled.get(bytes.buffer);
  if (buffer?.references === 0) throw new Error('a buffer was used after its last release');
  return buffer;
}
