// A datastore over SSH. The system's `ssh` logs in and checks the host key, with the user's own configuration. Over it
// run seven requests of SFTP version 3 (draft-ietf-secsh-filexfer-02), so no name passes through a remote shell.

import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { installHint } from '../../model/debian-packages.ts';
import type { Mutex } from '../../model/primitives/mutex.ts';
import { ByteReader } from '../byte-reader.ts';
import {
  ConnectionLost,
  type Datastore,
  FileBusy,
  type FileStatus,
  LoginRefused,
  SourceError,
} from './datastore.ts';

const packet = {
  init: 1,
  version: 2,
  open: 3,
  close: 4,
  read: 5,
  openFolder: 11,
  readFolder: 12,
  realPath: 16,
  stat: 17,
  status: 101,
};
const statusCode = { endOfFile: 1, noSuchFile: 2, permissionDenied: 3 };
const attribute = { size: 1, owner: 2, permissions: 4, times: 8, extended: 2 ** 31 };
const maxNames = 100_000;
const version = 3;
const openForReading = 1;
const pieceBytes = 2 ** 16;
const maxPacketBytes = 2 ** 18;
/** What `ssh` says if the host has refused the user, or the user the host. */
const refusal =
  /Permission denied(?: \(|, please)|Too many authentication failures|Host key verification failed/;

type Field = number | Buffer;
/** The body of a reply, or its status. */
type Reply = Buffer | { readonly code: number; readonly said: string };

function encoded(field: Field): Buffer {
  const word = Buffer.alloc(4);
  word.writeUInt32BE(typeof field === 'number' ? field : field.length);
  return typeof field === 'number' ? word : Buffer.concat([word, field]);
}

const stringAt = (body: Buffer, at: number): Buffer =>
  body.subarray(at + 4, at + 4 + body.readUInt32BE(at));

/** Some servers leave out the text of a status. */
function replyOf(body: Buffer): Reply {
  if (body[0] !== packet.status) return body.subarray(5);
  const said = body.length < 13 ? '' : stringAt(body, 9).toString().slice(0, 200);
  return { code: body.readUInt32BE(5), said };
}

/** Each entry has its name, a line as `ls -l` prints it, and attributes. */
function namesIn(body: Buffer): string[] {
  let at = 4;
  const word = (): number => body.readUInt32BE((at += 4) - 4);
  const string = (): string => {
    const length = word();
    return body.toString('utf8', at, (at += length));
  };
  const names: string[] = [];
  while (names.length < body.readUInt32BE()) {
    names.push(string());
    string();
    const flags = word();
    const bytes = (flag: number, count: number): number => ((flags & flag) === 0 ? 0 : count);
    at += bytes(attribute.size, 8) + bytes(attribute.owner, 8);
    at += bytes(attribute.permissions, 4) + bytes(attribute.times, 8);
    for (let left = (flags & attribute.extended) === 0 ? 0 : 2 * word(); left > 0; left--) string();
  }
  return names;
}

const isStatus = (reply: Reply, code: number): boolean =>
  !Buffer.isBuffer(reply) && reply.code === code;

class Connection {
  failure: Error | null = null;
  /** Resolves when `ssh` has logged in or ended, and so asks no more questions. */
  readonly settled: Promise<void>;
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #pending = new Map<number, (reply: Reply | Error) => void>();
  #lastId = 0;
  #hasLoggedIn = false;
  #settle = (): void => {};

  constructor(origin: string, args: readonly string[]) {
    this.settled = new Promise((resolve) => (this.#settle = resolve));
    this.#child = spawn('ssh', args);
    let said = '';
    this.#child.stderr
      .setEncoding('utf8')
      .on('data', (text: string) => (said = (said + text).slice(-1000)));
    this.#child.stdin.on('error', () => undefined);
    this.#child.once('error', () =>
      this.close(new SourceError('ssh cannot be started', installHint(['ssh']))),
    );
    this.#child.once('close', () => {
      const why = said.trim().split('\n').at(-1) || 'the connection was closed';
      const Failure = !this.#hasLoggedIn && refusal.test(said) ? LoginRefused : ConnectionLost;
      this.close(new Failure(origin, why, `Check that \`ssh ${origin}\` logs in.`));
    });
    this.#send(packet.init, [version]);
    this.#receive().catch(() => this.close(new SourceError(`${origin} does not speak SFTP`)));
  }

  request(type: number, ...fields: readonly Field[]): Promise<Reply> {
    return new Promise((resolve, reject) => {
      if (this.failure !== null) throw this.failure;
      this.#lastId = (this.#lastId + 1) >>> 0;
      this.#pending.set(this.#lastId, (reply) =>
        reply instanceof Error ? reject(reply) : resolve(reply),
      );
      this.#send(type, [this.#lastId, ...fields]);
    });
  }

  close(failure: Error): void {
    this.failure ??= failure;
    this.#child.kill();
    this.#settle();
    for (const settle of this.#pending.values()) settle(this.failure);
    this.#pending.clear();
  }

  #send(type: number, fields: readonly Field[]): void {
    this.#child.stdin.write(encoded(Buffer.concat([Buffer.of(type), ...fields.map(encoded)])));
  }

  async #receive(): Promise<void> {
    const input = new ByteReader(this.#child.stdout);
    for (let head = await input.take(4); head.length === 4; head = await input.take(4)) {
      if (head.readUInt32BE() > maxPacketBytes) throw new RangeError('The packet is too long');
      const body = await input.take(head.readUInt32BE());
      this.#hasLoggedIn = true;
      this.#settle();
      if (body.length < head.readUInt32BE() || body[0] === packet.version) continue;
      const id = body.readUInt32BE(1);
      this.#pending.get(id)?.(replyOf(body));
      this.#pending.delete(id);
    }
  }
}

export class SftpDatastore implements Datastore {
  readonly origin: string;
  readonly #args: readonly string[];
  readonly #terminal: Mutex;
  #connection: Connection | null = null;
  #login: Promise<Connection> | null = null;
  #isClosed = false;

  /** `ssh` may ask for a password at each login, and so holds `terminal` until it has logged in. */
  constructor(origin: string, configFile: string | undefined, terminal: Mutex) {
    this.origin = origin;
    this.#terminal = terminal;
    const options = [
      'ServerAliveInterval=15',
      'ConnectTimeout=30',
      'ClearAllForwardings=yes',
      'RemoteCommand=none',
      // This limits each of two methods, and ESXi locks an account after five wrong passwords.
      'NumberOfPasswordPrompts=2',
      // A quieter `ssh` would not tell of a refusal.
      'LogLevel=INFO',
    ];
    const config = configFile === undefined ? [] : ['-F', configFile];
    this.#args = [...config, ...options.map((one) => `-o${one}`), '-axTs', '--', origin, 'sftp'];
  }

  async status(path: string): Promise<FileStatus | null> {
    const connection = await this.#connected();
    const reply = await connection.request(packet.stat, Buffer.from(path));
    if (isStatus(reply, statusCode.noSuchFile)) return null;
    const body = bodyOf(path, reply);
    const has = (flag: number): boolean => (body.readUInt32BE() & flag) !== 0;
    if (!has(attribute.size))
      throw new SourceError(`${this.origin} does not tell the size of ${path}`);
    const timesAt = 12 + (has(attribute.owner) ? 8 : 0) + (has(attribute.permissions) ? 4 : 0);
    return {
      sizeBytes: Number(body.readBigUInt64BE(4)),
      modified: has(attribute.times) ? String(body.readUInt32BE(timesAt + 4)) : '',
    };
  }

  async realPath(path: string): Promise<string> {
    const connection = await this.#connected();
    const reply = await connection.request(packet.realPath, Buffer.from(path));
    return isStatus(reply, statusCode.noSuchFile)
      ? path
      : stringAt(bodyOf(path, reply), 4).toString();
  }

  async read(path: string, offset: number, length: number): Promise<Buffer> {
    const connection = await this.#connected();
    const opened = await connection.request(packet.open, Buffer.from(path), openForReading, 0);
    const handle = stringAt(bodyOf(path, opened), 0);
    const bytes = Buffer.allocUnsafe(length);
    let end = length;
    // A server may send less than it was asked for.
    const readPiece = async (start: number): Promise<void> => {
      const stop = Math.min(start + pieceBytes, length);
      for (let at = start; at < Math.min(stop, end);) {
        const place = [Math.floor((offset + at) / 2 ** 32), (offset + at) % 2 ** 32];
        const reply = await connection.request(packet.read, handle, ...place, stop - at);
        const count = isStatus(reply, statusCode.endOfFile)
          ? 0
          : stringAt(bodyOf(path, reply), 0).copy(bytes, at, 0, stop - at);
        if (count === 0) end = Math.min(end, at);
        at += count;
      }
    };
    try {
      await Promise.all(
        Array.from({ length: Math.ceil(length / pieceBytes) }, (_, index) =>
          readPiece(index * pieceBytes),
        ),
      );
    } finally {
      await connection.request(packet.close, handle);
    }
    return bytes.subarray(0, end);
  }

  async list(folder: string): Promise<string[]> {
    const connection = await this.#connected();
    const opened = await connection.request(packet.openFolder, Buffer.from(folder));
    if (isStatus(opened, statusCode.noSuchFile)) return []; // OpenSSH also says that of a file
    const handle = stringAt(bodyOf(folder, opened), 0);
    const names: string[] = [];
    try {
      while (names.length < maxNames) {
        const reply = await connection.request(packet.readFolder, handle);
        if (isStatus(reply, statusCode.endOfFile)) return names;
        names.push(...namesIn(bodyOf(folder, reply)));
      }
      throw new SourceError(`${folder} has more than ${maxNames} files`);
    } finally {
      await connection.request(packet.close, handle);
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#connection?.close(this.#closedError());
  }

  #closedError(): Error {
    return new ConnectionLost(this.origin, 'the connection was closed');
  }

  async #connected(): Promise<Connection> {
    if (this.#login !== null) return this.#login;
    const last = this.#connection;
    if (last?.failure instanceof LoginRefused) throw last.failure;
    if (last?.failure === null) return last;
    this.#login = this.#terminal.run(() => this.#logIn()).finally(() => (this.#login = null));
    return this.#login;
  }

  /** A connection that has failed rejects each request with the cause. */
  async #logIn(): Promise<Connection> {
    if (this.#isClosed) throw this.#closedError();
    const connection = new Connection(this.origin, this.#args);
    this.#connection = connection;
    await connection.settled;
    return connection;
  }
}

function bodyOf(path: string, reply: Reply): Buffer {
  if (Buffer.isBuffer(reply)) return reply;
  if (isStatus(reply, statusCode.noSuchFile)) throw new SourceError(`There is no file ${path}`);
  if (isStatus(reply, statusCode.permissionDenied))
    throw new SourceError(`${path} cannot be read: permission denied`);
  throw new FileBusy(path, `SFTP status ${reply.code}${reply.said && `: ${reply.said}`}`);
}
