// A tap device that this process reads and writes itself. The kernel removes it when the process ends. Calls that take
// the kernel's lock on all interfaces run on the thread pool: a driver that resets its card can hold it for seconds.

import { close, constants, openSync, readSync, writeSync } from 'node:fs';
import { promisify } from 'node:util';
import { attempt } from 'es-toolkit/util';
import koffi from 'koffi';

const libc = koffi.load('libc.so.6');
const ioctl = promisify(libc.func('int ioctl(int fd, unsigned long request, void *data)').async);
const bpf = promisify(
  libc.func('long syscall(long number, long command, void *attributes, long size)').async,
);
const closeLater = promisify(close);

const TUNSETIFF = 0x400454ca;
const TUNSETFILTEREBPF = 0x800454e1;
const IFF_TAP_NO_PI = 0x1002;
const bpfCalls: Readonly<Record<string, number>> = { x64: 321, arm64: 280 };
const BPF_PROG_LOAD = 5;
const BPF_PROG_TYPE_SOCKET_FILTER = 1;

/** Returns the descriptor of a socket filter, or -1. */
async function loadFilter(program: Buffer): Promise<number> {
  const call = bpfCalls[process.arch];
  if (call === undefined) return -1;
  // The kernel follows pointers into this memory: the instructions, then an empty licence.
  const bytes = [...program, 0];
  const memory = koffi.alloc('uint8_t', bytes.length);
  try {
    koffi.encode(memory, 'uint8_t', bytes, bytes.length);
    const attributes = Buffer.alloc(48);
    attributes.writeUInt32LE(BPF_PROG_TYPE_SOCKET_FILTER, 0);
    attributes.writeUInt32LE(program.length / 8, 4);
    attributes.writeBigUInt64LE(koffi.address(memory), 8);
    attributes.writeBigUInt64LE(koffi.address(memory) + BigInt(program.length), 16);
    return Number(await bpf(call, BPF_PROG_LOAD, attributes, attributes.length));
  } finally {
    koffi.free(memory);
  }
}

export class OwnTap {
  readonly #fd: number;

  private constructor(fd: number) {
    this.#fd = fd;
  }

  /** The device is down, and on no bridge. */
  static async create(name: string): Promise<OwnTap> {
    const fd = openSync('/dev/net/tun', constants.O_RDWR | constants.O_NONBLOCK);
    const request = Buffer.alloc(40);
    request.write(name, 0, 15);
    request.writeUInt16LE(IFF_TAP_NO_PI, 16);
    if ((await ioctl(fd, TUNSETIFF, request)) === 0) return new OwnTap(fd);
    await closeLater(fd);
    throw new Error(`the kernel refuses to create tap ${name}`);
  }

  /** Has an eBPF program choose the frames that are queued. Returns false if the kernel does not allow that. */
  async setFilter(program: Buffer): Promise<boolean> {
    const filter = await loadFilter(program);
    if (filter < 0) return false;
    const result = await ioctl(this.#fd, TUNSETFILTEREBPF, Int32Array.of(filter));
    await closeLater(filter);
    return result === 0;
  }

  /** Returns the length of the next frame, which is cut to the buffer; 0 if there is none, or the device is gone. */
  read(buffer: Buffer): number {
    try {
      return Math.min(buffer.length, readSync(this.#fd, buffer));
    } catch {
      return 0;
    }
  }

  write(frame: Buffer): void {
    attempt(() => writeSync(this.#fd, frame)); // a device that is down or gone loses the frame
  }

  /** It must not be used afterwards. */
  close(): Promise<void> {
    return closeLater(this.#fd);
  }
}
