// A client for the daemon's own NBD exports: fixed newstyle with `NBD_OPT_EXPORT_NAME`, and simple replies (NBD project,
// doc/proto.md). Requests may overlap. It does not reconnect.

import { connect, type Socket } from 'node:net';
import { HoldfastError } from '../../model/errors.ts';
import type { ServedDisk } from '../../ports/guests.ts';

const commands = { read: 0, write: 1, flush: 3 } as const;
const [greetingBytes, exportBytes, replyBytes] = [18, 10, 16];
const noSpace = 28;

interface Pending {
  readonly replyBytes: number;
  readonly resolve: (data: Buffer) => void;
  readonly reject: (error: HoldfastError) => void;
}

export class NbdClient {
  sizeBytes = 0;
  readonly #name: string;
  readonly #socket: Socket;
  /** By cookie. The handshake has 0. */
  readonly #pending = new Map<number, Pending>();
  #cookie = 0;
  /** What is being received, and who gets it. */
  #expected: { into: Buffer; filled: number; done: (data: Buffer) => void } = {
    into: Buffer.alloc(0),
    filled: 0,
    done: () => {},
  };

  private constructor({ name, socket }: ServedDisk) {
    this.#name = name;
    this.#socket = connect(socket);
    this.#socket.on('error', () => {}); // `close` follows
    this.#socket.on('data', (chunk: Buffer) => this.#receive(chunk));
    this.#socket.on('close', () => {
      for (const { reject } of this.#pending.values()) reject(this.#closed());
      this.#pending.clear();
    });
  }

  static async open(disk: ServedDisk): Promise<NbdClient> {
    const client = new NbdClient(disk);
    await client.#handshake();
    return client;
  }

  read(offset: number, length: number): Promise<Buffer> {
    return this.#request('read', offset, length);
  }

  /** The data must not change until this has settled. */
  async write(offset: number, data: Buffer): Promise<void> {
    await this.#request('write', offset, data.length, data);
  }

  async flush(): Promise<void> {
    await this.#request('flush', 0, 0);
  }

  close(): void {
    this.#socket.destroy();
  }

  #handshake(): Promise<Buffer> {
    const option = Buffer.alloc(20);
    option.writeUInt32BE(3, 0); // fixed newstyle, no zeroes
    option.write('IHAVEOPT', 4);
    option.writeUInt32BE(1, 12);
    option.writeUInt32BE(Buffer.byteLength(this.#name), 16);
    return new Promise((resolve, reject) => {
      this.#pending.set(0, { replyBytes: 0, resolve, reject });
      this.#expect(greetingBytes, () => {
        this.#socket.write(Buffer.concat([option, Buffer.from(this.#name)]));
        this.#expect(exportBytes, (described) => {
          this.sizeBytes = Number(described.readBigUInt64BE(0));
          this.#answer(0, described);
        });
      });
    });
  }

  #request(command: keyof typeof commands, offset: number, length: number, data?: Buffer) {
    return new Promise<Buffer>((resolve, reject) => {
      if (this.#socket.destroyed) return reject(this.#closed());
      this.#cookie += 1;
      const head = Buffer.alloc(28);
      head.writeUInt32BE(0x25609513, 0);
      head.writeUInt16BE(commands[command], 6);
      head.writeUInt32BE(this.#cookie, 12);
      head.writeBigUInt64BE(BigInt(offset), 16);
      head.writeUInt32BE(length, 24);
      const replyBytes = command === 'read' ? length : 0;
      this.#pending.set(this.#cookie, { replyBytes, resolve, reject });
      this.#socket.write(head);
      if (data !== undefined) this.#socket.write(data);
    });
  }

  #expect(bytes: number, done: (data: Buffer) => void): void {
    this.#expected = { into: Buffer.allocUnsafe(bytes), filled: 0, done };
  }

  #receive(chunk: Buffer): void {
    for (let at = 0; at < chunk.length && !this.#socket.destroyed; ) {
      const expected = this.#expected;
      const count = chunk.copy(expected.into, expected.filled, at);
      at += count;
      expected.filled += count;
      if (expected.filled === expected.into.length) expected.done(expected.into);
    }
  }

  #onReply(reply: Buffer): void {
    const [error, cookie] = [reply.readUInt32BE(4), reply.readUInt32BE(12)];
    const pending = this.#pending.get(cookie);
    if (pending === undefined) return this.close();
    if (error === noSpace) pending.reject(new HoldfastError('disk-full', 'a device is full'));
    else if (error !== 0) {
      pending.reject(new HoldfastError('disk-error', `${this.#name} has failed (error ${error})`));
    }
    if (error !== 0 || pending.replyBytes === 0) this.#answer(cookie, reply);
    else this.#expect(pending.replyBytes, (data) => this.#answer(cookie, data));
  }

  #answer(cookie: number, data: Buffer): void {
    this.#pending.get(cookie)?.resolve(data);
    this.#pending.delete(cookie);
    this.#expect(replyBytes, (reply) => this.#onReply(reply));
  }

  #closed(): HoldfastError {
    return new HoldfastError('inaccessible', `the object ${this.#name} was closed`);
  }
}
