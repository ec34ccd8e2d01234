// An NBD client that only makes load: random, aligned requests of one size at a fixed depth. The same
// one for every server, so that what differs between them is theirs. (NBD protocol document,
// doc/proto.md: fixed newstyle handshake, simple replies.)

import { randomBytes } from 'node:crypto';
import { connect, type Socket } from 'node:net';
import { type Figures, Samples } from '../harness/statistics.ts';

const command = { read: 0, write: 1, flush: 3 };
const fuaFlag = 1;
const headBytes = 28;
const replyBytes = 16;
/** A prime, and so a stride that visits every block once. */
const stride = 1_000_003;
const data = randomBytes(2 ** 20);

export interface Load {
  readonly blockBytes: number;
  /** The distance between possible offsets; by default `blockBytes`. */
  readonly stepBytes?: number;
  readonly depth: number;
  /** Null: no limit. */
  readonly ms: number | null;
  readonly warmUpMs?: number;
  readonly write?: boolean;
  readonly flush?: boolean;
  readonly fua?: boolean;
  /** With this, or without a limit, a run ends when it has been at each block once. */
  readonly once?: boolean;
  /** A run ends after so many writes. */
  readonly writes?: number;
  /** The step at which a run without a limit begins. */
  readonly firstStep?: number;
}

interface Link {
  readonly path: string;
  readonly socket: Socket;
  sizeBytes: number;
  receive(chunk: Buffer): void;
  fail(error: Error): void;
}

/** `sizeBytes`: the size of a server that has no handshake. */
export async function openNbd(path: string, sizeBytes?: number) {
  // One buffer for all that arrives: the client must leave the CPU to the servers.
  const buffer = Buffer.allocUnsafeSlow(2 ** 20);
  const callback = (count: number) => {
    link.receive(buffer.subarray(0, count));
    return true;
  };
  const socket = connect({ path, onread: { buffer, callback } });
  const link: Link = { path, socket, sizeBytes: 0, receive() {}, fail() {} };
  link.socket.on('error', (error) => link.fail(error));
  link.socket.on('close', () => link.fail(new Error(`${path} closed the connection`)));
  link.sizeBytes = sizeBytes ?? (await shakeHands(link));
  return {
    run: (load: Load) => run(link, load),
    flush: () => run(link, { flush: true, blockBytes: 0, depth: 1, ms: null }),
  };
}

/** Asks for the default export, and resolves to its size. */
function shakeHands(link: Link): Promise<number> {
  const greetingBytes = 18;
  const option = Buffer.alloc(4 + 16);
  option.writeUInt32BE(3, 0); // fixed newstyle, no zeroes
  option.write('IHAVEOPT', 4, 'latin1');
  option.writeUInt32BE(1, 12); // EXPORT_NAME
  let input = Buffer.alloc(0);
  return new Promise((resolve, reject) => {
    link.fail = reject;
    link.receive = (chunk) => {
      input = Buffer.concat([input, chunk]);
      if (input.length === greetingBytes) link.socket.write(option);
      if (input.length === greetingBytes + 10)
        resolve(Number(input.readBigUInt64BE(greetingBytes)));
    };
  });
}

/** The requests of all slots lie side by side, so that those of adjacent slots leave as one piece. */
function requestsFor({ write, flush, fua, blockBytes, depth }: Load, whole: number): Buffer {
  const requests = Buffer.alloc(depth * whole);
  for (let slot = 0, at = 0; slot < depth; slot += 1, at += whole) {
    requests.writeUInt32BE(0x25609513, at);
    requests.writeUInt16BE(fua ? fuaFlag : 0, at + 4);
    requests.writeUInt16BE(flush ? command.flush : write ? command.write : command.read, at + 6);
    requests.writeUInt32BE(slot, at + 12);
    requests.writeUInt32BE(blockBytes, at + 24);
    if (write) data.copy(requests, at + headBytes, 0, blockBytes);
  }
  return requests;
}

function run(link: Link, load: Load): Promise<Figures> {
  const { write, flush, once, blockBytes, stepBytes = blockBytes, depth, ms, warmUpMs = 0 } = load;
  const { socket } = link;
  const samples = new Samples();
  const blocks = flush ? 1 : Math.floor(link.sizeBytes / stepBytes);
  const most = load.writes ?? (once || ms === null ? blocks : Infinity);
  const askedAt = new Float64Array(depth);
  const whole = headBytes + (write ? blockBytes : 0);
  const requests = requestsFor(load, whole);
  const began = performance.now() + warmUpMs;
  const until = ms === null ? Infinity : began + ms;
  let issued = 0;
  let running = 0;
  /** To be asked once more, after the chunk that has come in is understood: in one write. */
  const free = Array.from({ length: depth }, (_, slot) => slot);
  const nextBlock = () => {
    if (ms === null) return (load.firstStep ?? 0) + issued;
    return once ? (issued * stride) % blocks : Math.floor(Math.random() * blocks);
  };
  const ask = (now: number) => {
    free.length = now >= until ? 0 : Math.min(free.length, most - issued);
    free.sort((a, b) => a - b);
    socket.cork();
    let first = null;
    for (const [index, slot] of free.entries()) {
      const offset = nextBlock() * stepBytes;
      requests.writeUInt32BE(Math.floor(offset / 2 ** 32), slot * whole + 16);
      requests.writeUInt32BE(offset % 2 ** 32, slot * whole + 20);
      askedAt[slot] = now;
      issued += 1;
      running += 1;
      first ??= slot;
      if (free[index + 1] === slot + 1) continue;
      socket.write(requests.subarray(first * whole, (slot + 1) * whole));
      first = null;
    }
    socket.uncork();
    free.length = 0;
  };
  return new Promise((resolve, reject) => {
    link.fail = reject;
    const read = replyReader(write ? 0 : blockBytes, (slot, error, now) => {
      if (error !== 0) return reject(new Error(`${link.path} answered error ${error}`));
      running -= 1;
      free.push(slot);
      if (now >= began) samples.add(now - (askedAt[slot] as number));
    });
    link.receive = (chunk) => {
      const now = performance.now();
      read(chunk, now);
      if (free.length > 0) ask(now);
      if (running === 0) resolve({ ...samples.figures(now - began), issued });
    };
    ask(performance.now());
  });
}

/** Returns the function that takes the server's bytes. */
function replyReader(
  dataBytes: number,
  onReply: (slot: number, error: number, now: number) => void,
) {
  const head = Buffer.alloc(replyBytes);
  let filled = 0;
  return (chunk: Buffer, now: number) => {
    for (let at = 0; at < chunk.length;) {
      const end = filled < replyBytes ? replyBytes : replyBytes + dataBytes;
      const step = Math.min(end - filled, chunk.length - at);
      if (filled < replyBytes)
        for (let i = 0; i < step; i += 1) head[filled + i] = chunk[at + i] as number;
      filled += step;
      at += step;
      if (filled < replyBytes) return;
      const error = head.readUInt32BE(0) === 0x67446698 ? head.readUInt32BE(4) : -1;
      if (error === 0 && filled < replyBytes + dataBytes) continue;
      filled = 0;
      onReply(head.readUInt32BE(12), error, now);
    }
  };
}
