// The HTTP client for servers outside the cluster: S3, downloads, ESXi, identity providers and webhooks. It follows no
// redirect. Node's `fetch` cannot trust a CA for one server alone, pace a transfer, or read into a given buffer.

import { once } from 'node:events';
import type * as http from 'node:http';
import type { AgentOptions } from 'node:https';
import type { OnReadOpts, Socket } from 'node:net';
import { finished } from 'node:stream/promises';
import { proxyFor } from './proxy.ts';
import { trusting } from './trust-store.ts';

/** Each slice that the server takes is a sign of life. */
const sliceBytes = 128 * 1024;

export interface ClientOptions extends Omit<AgentOptions, 'ca'> {
  /** In PEM. It is trusted in place of this machine's CAs. */
  readonly ca?: string | null | undefined;
  readonly onread?: OnReadOpts;
}

/** Waits until that many more bytes may be transferred. Without a limit, there is no promise. */
type Throttle = (bytes: number) => Promise<void> | undefined;

export interface HttpRequest extends Pick<http.RequestOptions, 'method' | 'path' | 'headers'> {
  readonly body?: Buffer | undefined;
  /** Ends the exchange with its reason. `AbortSignal.timeout` makes a deadline. */
  readonly signal?: AbortSignal;
  /** The exchange fails with `ETIMEDOUT` if no byte moves for this long. Default: a minute. */
  readonly silenceMs?: number;
  readonly throttle?: Throttle;
  /** Nothing is sent until this has resolved. */
  readonly beforeSend?: (socket: Socket) => unknown;
}

export interface HttpReply {
  readonly status: number;
  readonly headers: http.IncomingHttpHeaders;
  readonly body: Buffer;
}

export class HttpClient {
  readonly url: URL;
  readonly #protocol: Pick<typeof http, 'request'>;
  readonly #agent: http.Agent;

  /** All requests go to the origin of `url`, and by default to its path. */
  constructor(url: string | URL, { ca, ...options }: ClientOptions = {}) {
    this.url = new URL(url);
    const isTls = this.url.protocol === 'https:';
    const protocol = process.getBuiltinModule(isTls ? 'node:https' : 'node:http') as typeof http;
    this.#protocol = protocol;
    this.#agent = new protocol.Agent({
      ...options,
      ...(isTls && trusting(ca)),
      ...proxyFor(this.url),
    });
  }

  /** Resolves with the head of the response. The caller reads its body, or destroys it. From then on failures are those
   * of the response, so that nothing is still being read when the caller hears of them. */
  send(sent: HttpRequest = {}): Promise<http.IncomingMessage> {
    const { body, signal, silenceMs = 60_000, throttle, beforeSend, ...head } = sent;
    return new Promise((resolve, reject) => {
      signal?.throwIfAborted();
      // `timeout` limits the wait for a proxy's tunnel, during which the request has no socket.
      const options = { ...head, agent: this.#agent, timeout: silenceMs };
      const request = this.#protocol.request(this.url, options);
      let response: http.IncomingMessage | undefined;
      const fail = (error: Error): void => {
        if (response !== undefined) return void response.destroy(error);
        reject(inPlainWords(error));
        end();
        request.destroy();
      };
      const abort = (): void => fail(signal?.reason);
      const silence = new SilenceWatch(silenceMs, throttle, fail);
      const end = (): void => {
        silence.stop();
        signal?.removeEventListener('abort', abort);
        // A server may refuse before it has the whole body.
        if (!request.writableEnded) request.destroy();
      };
      signal?.addEventListener('abort', abort);
      request.on('error', fail).once('socket', () => request.destroyed || silence.start());
      request.once('response', (begun) => {
        response = begun.pause().once('close', end);
        begun.on('data', ({ length }: Buffer) => {
          const wait = silence.pace(length);
          if (wait !== undefined) begun.pause();
          wait?.then(() => begun.resume(), fail);
        });
        resolve(begun);
      });
      transmit(request, sent, silence).catch(fail);
    });
  }

  /** Reads the whole reply, into `scratch` if it fits. Rejects with a `RangeError` beyond `maxBytes`. */
  async exchange(sent: HttpRequest, maxBytes: number, scratch?: Buffer): Promise<HttpReply> {
    let lastWait: Promise<void> | undefined;
    const throttle = (bytes: number) => (lastWait = sent.throttle?.(bytes));
    const response = await this.send({ ...sent, throttle });
    const body = await readBody(response, maxBytes, scratch);
    await lastWait; // a stream ends after its last piece even if it is paused
    return { status: response.statusCode ?? 0, headers: response.headers, body };
  }

  /** Fails the exchanges in progress. */
  disconnect(): void {
    this.#agent.destroy();
  }
}

async function readBody(response: http.IncomingMessage, maxBytes: number, scratch?: Buffer) {
  const announcedBytes = Number(response.headers['content-length'] ?? 0);
  let body = scratch ?? Buffer.allocUnsafe(Math.min(maxBytes, announcedBytes));
  let bytes = 0;
  // Events, because an async iterator over the pieces takes more CPU time.
  response.on('data', (piece: Buffer) => {
    const end = bytes + piece.length;
    if (response.destroyed) return;
    if (end > maxBytes) return void response.destroy(new RangeError('the reply is too long'));
    if (end > body.length) body = Buffer.concat([body], 2 * end);
    bytes += piece.copy(body, bytes);
  });
  await finished(response.resume());
  return body.subarray(0, bytes);
}

async function transmit(
  request: http.ClientRequest,
  { body = Buffer.alloc(0), beforeSend }: HttpRequest,
  silence: SilenceWatch,
): Promise<void> {
  if (!request.hasHeader('user-agent')) request.setHeader('user-agent', 'holdfast');
  if (body.length > 0) request.setHeader('content-length', body.length);
  if (beforeSend !== undefined) await beforeSend((await once(request, 'socket'))[0]);
  for (let at = 0; at < body.length && !request.destroyed; at += sliceBytes) {
    const slice = body.subarray(at, at + sliceBytes);
    await silence.pace(slice.length);
    await new Promise((resolve) => request.write(slice, resolve));
  }
  request.end();
}

/** Reports a server that has fallen silent. The pauses of the throttle do not count. */
class SilenceWatch {
  readonly start: () => void;
  readonly #throttle: Throttle | undefined;
  #timer: NodeJS.Timeout | undefined;
  #pauses = 0;

  constructor(limitMs: number, throttle: Throttle | undefined, fail: (error: Error) => void) {
    this.#throttle = throttle;
    const check = (): void => {
      const error = new Error(`no answer for ${limitMs / 1000} s`);
      if (this.#pauses === 0) fail(Object.assign(error, { code: 'ETIMEDOUT' }));
    };
    this.start = () => void (this.#timer = setInterval(check, limitMs).unref());
  }

  pace(bytes: number): Promise<void> | undefined {
    this.#timer?.refresh();
    const wait = this.#throttle?.(bytes);
    if (wait !== undefined) this.#pauses += 1;
    return wait?.then(() => {
      this.#pauses -= 1;
      this.#timer?.refresh();
    });
  }

  stop(): void {
    clearInterval(this.#timer);
  }
}

/** Whether a request has failed because no known CA has signed the server's certificate. */
export const isUntrusted = (code: unknown): boolean =>
  /SELF_SIGNED|UNABLE_TO_(VERIFY|GET_ISSUER)|CERT_SIGNATURE/.test(String(code));

/** Node quotes the proxy's URL with its password, and suggests options of its own for an unknown CA. */
function inPlainWords(error: NodeJS.ErrnoException & { statusCode?: number }): Error {
  const { code, statusCode } = error;
  const refusal = statusCode ? `refuses the connection (status ${statusCode})` : 'does not answer';
  if (code === 'ERR_PROXY_TUNNEL')
    return Object.assign(new Error(`the proxy ${refusal}`), { code });
  const unknownCa = "the certificate's CA is unknown; `update-ca-certificates` adds one to a host";
  return isUntrusted(code) ? Object.assign(new Error(unknownCa), { code }) : error;
}
