// The client of the console routes. It stays with one host until that host stops answering, and then moves to the next
// host of the context. Reads are repeated there; input is never sent twice.

import type { IncomingMessage, OutgoingHttpHeaders } from 'node:http';
import type { Socket } from 'node:net';
import { buffer } from 'node:stream/consumers';
import type { ErrorReply } from '../../schema/common.ts';
import { vncProtocol } from '../../schema/protocol.ts';
import type { ConsoleReply, LogReply } from '../../schema/vm/console.ts';
import { type ApiRequest, type InputOf, requestOf } from '../routes/call.ts';
import { untilAdmitted } from '../routes/overload.ts';
import { type ApiClient, ApiError } from './client.ts';
import { retryDelayOf } from './exchange.ts';
import { request } from './remote/transport.ts';

/** Both exceed what a working host needs to report that the VM's host or its guest does not answer. */
const readTimeoutMs = 8000;
const guestTimeoutMs = 20_000;

export type LogRequest = NonNullable<InputOf<'GET /v1/vms/:vm/logs'>['query']> & {
  readonly host?: string | undefined;
};

interface Call extends ApiRequest {
  readonly timeoutMs: number;
  readonly headers?: OutgoingHttpHeaders;
}

interface Answer {
  readonly status: number;
  readonly body: Buffer;
  /** The connection, after a protocol upgrade. */
  readonly socket: Socket | null;
  readonly retryMs: number | null;
}

export class ConsoleClient {
  readonly #client: ApiClient;
  readonly #signal: AbortSignal;
  #socketPath: string | null = null;

  /** `signal` aborts all calls. */
  constructor(client: ApiClient, signal: AbortSignal) {
    this.#client = client;
    this.#signal = signal;
  }

  async check(vm: string, device: 'serial' | 'display'): Promise<ConsoleReply> {
    const sent = requestOf('GET /v1/vms/:vm/console', { vm, query: { device } });
    const { body } = await this.#get({ ...sent, timeoutMs: readTimeoutMs });
    return JSON.parse(body.toString()) as ConsoleReply;
  }

  async readLog(vm: string, query: LogRequest): Promise<LogReply> {
    const sent = requestOf('GET /v1/vms/:vm/logs', { vm, query });
    const { body } = await this.#get({ ...sent, timeoutMs: readTimeoutMs });
    return JSON.parse(body.toString()) as LogReply;
  }

  async sendInput(vm: string, bytes: Buffer): Promise<void> {
    const body = { data: bytes.toString('base64') };
    const sent = requestOf('POST /v1/vms/:vm/console/input', { vm, body });
    await this.#call({ ...sent, timeoutMs: guestTimeoutMs });
  }

  /** Returns a whole PNG file. */
  async screenshot(vm: string): Promise<Buffer> {
    const sent = requestOf('GET /v1/vms/:vm/screenshot', { vm });
    return (await this.#get({ ...sent, timeoutMs: guestTimeoutMs })).body;
  }

  /** Returns a connection to the VNC server of the guest that runs now. */
  async vnc(vm: string): Promise<Socket> {
    const headers = { connection: 'Upgrade', upgrade: vncProtocol };
    const sent = requestOf('GET /v1/vms/:vm/vnc', { vm });
    const { socket, status } = await this.#get({ ...sent, timeoutMs: readTimeoutMs, headers });
    if (socket === null) throw new Error(`The host answered ${status} instead of upgrading`);
    return socket;
  }

  async #get(call: Call): Promise<Answer> {
    try {
      return await this.#call(call);
    } catch (error) {
      if (!(error instanceof HostLost)) throw error;
      return this.#call(call);
    }
  }

  async #call(call: Call): Promise<Answer> {
    const socketPath = (this.#socketPath ??= await this.#client.answeringSocket());
    this.#signal.throwIfAborted();
    const send = () => exchange(socketPath, call, this.#signal);
    const answer = await untilAdmitted(send, ({ retryMs }) => retryMs).catch((cause: Error) => {
      this.#signal.throwIfAborted();
      if (this.#socketPath === socketPath) this.#socketPath = null;
      throw new HostLost(socketPath, cause);
    });
    if (answer.status >= 400) throw refusal(answer);
    return answer;
  }
}

class HostLost extends ApiError {
  constructor(socketPath: string, cause: Error) {
    const message = `The connection to the host at ${socketPath} broke (${cause.message})`;
    super({ code: 'unreachable', message, todo: 'Try again.' }, { cause });
  }
}

function exchange(socketPath: string, call: Call, signal: AbortSignal): Promise<Answer> {
  const { method, path, body, timeoutMs } = call;
  const headers = body === undefined ? call.headers : { 'content-type': 'application/json' };
  return new Promise((resolve, reject) => {
    const sent = request({ socketPath, path, method, headers, signal, agent: false });
    sent.setTimeout(timeoutMs, () => sent.destroy(new Error(`no answer in ${timeoutMs / 1000} s`)));
    sent.on('error', reject);
    sent.once('upgrade', (_response, socket: Socket, head: Buffer) => {
      socket.setTimeout(0);
      socket.on('error', () => socket.destroy());
      if (head.length > 0) socket.unshift(head);
      resolve({ status: 101, body: Buffer.alloc(0), socket, retryMs: null });
    });
    sent.once('response', (response: IncomingMessage) => {
      const status = response.statusCode ?? 0;
      const retryMs = retryDelayOf(response);
      buffer(response).then(
        (bytes) => resolve({ status, body: bytes, socket: null, retryMs }),
        reject,
      );
    });
    sent.end(body === undefined ? undefined : JSON.stringify(body));
  });
}

function refusal({ status, body }: Answer): ApiError {
  const reply = JSON.parse(body.toString()) as Partial<ErrorReply>;
  // A server that is closing refuses without `code` and `todo`.
  const { code = 'stopped', message = `HTTP status ${status}`, todo: hint = 'Try again.' } = reply;
  return new ApiError({ code, message, todo: hint });
}
