// One request to one host, with a reply in JSON or in lines.

import { once } from 'node:events';
import type { ClientRequest, IncomingMessage } from 'node:http';
import { pipeline } from 'node:stream';
import { text as readText } from 'node:stream/consumers';
import split from 'split2';
import { errorCatalogue } from '../../model/errors.ts';
import type { ErrorReply } from '../../schema/common.ts';
import { removedHeader } from '../../schema/protocol.ts';
import type { ApiRequest } from '../routes/call.ts';
import { retryAfterMs, untilAdmitted } from '../routes/overload.ts';
import { noteReplyDate } from './cluster-time.ts';
import { ApiError } from './errors.ts';
import { request } from './remote/transport.ts';

/** Makes a series of changes of one thing depend on what was read. Each change updates `etag`. */
export interface Precondition {
  etag: string;
}

/** The caller ends it with the body. */
export function begin(socketPath: string, sent: ApiRequest): ClientRequest {
  const { method, path, body } = sent;
  const headers = {
    ...(sent.isAsync && { prefer: 'respond-async' }),
    ...(sent.idempotencyKey !== undefined && { 'idempotency-key': sent.idempotencyKey }),
    ...(body !== undefined && { 'content-type': 'application/json' }),
  };
  return request({ socketPath, method, path, headers, agent: false });
}

/** Ends the request with this body, and resolves when the reply begins. */
export async function responseTo(
  call: ClientRequest,
  body?: unknown,
  timeoutMs?: number,
): Promise<IncomingMessage> {
  const giveUp = () => call.destroy(new Error('no answer'));
  using _timer = timeoutMs === undefined ? null : setTimeout(giveUp, timeoutMs);
  call.on('error', () => {}); // a later error ends the reply, too
  const [response] = await once(call.end(JSON.stringify(body)), 'response');
  return response as IncomingMessage;
}

/** The host did not answer at all. */
export class NoAnswer extends Error {
  readonly maybeSent: boolean;
  /** Node's code, such as `EACCES`. */
  readonly errno: string;
  constructor(error: NodeJS.ErrnoException, maybeSent: boolean) {
    super(connectionErrorText(error));
    this.errno = error.code ?? '';
    this.maybeSent = maybeSent;
  }
}

export const retryDelayOf = ({ statusCode, headers }: IncomingMessage): number | null =>
  retryAfterMs(statusCode, headers['retry-after']);

/** Sends the request again while the host sheds it. */
export const admittedResponse = (send: () => Promise<IncomingMessage>): Promise<IncomingMessage> =>
  untilAdmitted(send, retryDelayOf, (response) => response.destroy());

/** Called with the name of the answering host, if that host was removed from the cluster. */
export type OnRemoved = (host: string) => void;

export function noteRemoval({ headers }: IncomingMessage, onRemoved: OnRemoved | undefined): void {
  const host = headers[removedHeader];
  if (typeof host === 'string') onRemoved?.(host);
}

type Exchange = [
  socketPath: string,
  sent: ApiRequest,
  timeoutMs: number,
  condition?: Precondition,
  onRemoved?: OnRemoved,
];

export async function exchange(...what: Exchange): Promise<unknown> {
  const { status, text } = await untilAdmitted(
    () => send(...what),
    ({ retryMs }) => retryMs,
  );
  return parseReply(status, text);
}

/** For a request that only asks whether the host answers, which an overloaded host does. */
export async function probe(...what: Exchange): Promise<void> {
  const { status, text, retryMs } = await send(...what);
  if (retryMs === null) parseReply(status, text);
}

function send(
  ...[socketPath, sent, timeoutMs, condition, onRemoved]: Exchange
): Promise<{ status: number; text: string; retryMs: number | null }> {
  return new Promise((resolve, reject) => {
    let connected = false;
    const call = begin(socketPath, sent);
    if (condition !== undefined && sent.method !== 'GET')
      call.setHeader('if-match', condition.etag);
    // In ten parts, so that a stall of this process, in which it could read no reply, uses up only one.
    let parts = 0;
    const timer = setInterval(() => {
      parts += 1;
      if (parts === 10) call.destroy(new Error(`no answer within ${timeoutMs / 1000} s`));
    }, timeoutMs / 10);
    const fail = (error: NodeJS.ErrnoException): void => {
      clearInterval(timer);
      reject(new NoAnswer(error, connected));
    };
    call.once('socket', (socket) => socket.once('connect', () => (connected = true)));
    call.once('error', fail);
    call.on('information', () => (parts = 0));
    call.once('response', (response) => {
      noteReplyDate(response.headers.date);
      noteRemoval(response, onRemoved);
      if (condition !== undefined) condition.etag = response.headers.etag ?? condition.etag;
      readText(response).then((text) => {
        clearInterval(timer);
        resolve({ status: response.statusCode ?? 0, text, retryMs: retryDelayOf(response) });
      }, fail);
    });
    call.end(JSON.stringify(sent.body));
  });
}

type Refusal = ErrorReply | { readonly message: string; readonly todo?: undefined };

export function parseReply(status: number, text: string): unknown {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch (error) {
    throw new ApiError(
      {
        code: 'internal',
        message: `The host answered ${status} with invalid JSON: ${text.slice(0, 80)}`,
        todo: errorCatalogue.internal.hint,
      },
      { cause: error },
    );
  }
  if (status >= 200 && status < 300) return value;
  // A request that never reached the API is refused without `code` and `todo`.
  const refusal = value as Refusal;
  throw new ApiError(
    refusal.todo === undefined
      ? { code: 'bad-request', message: refusal.message, todo: '' }
      : refusal,
  );
}

function connectionErrorText(error: NodeJS.ErrnoException): string {
  if (error.code === 'ENOENT') return 'there is no such socket';
  if (error.code === 'ECONNREFUSED') return 'no daemon is listening';
  if (error.code === 'EACCES') return 'permission denied';
  return error.message;
}

/** The lines of a reply that stays open, without the empty ones. It fails if even the keep-alives stop. */
export async function* linesOf(
  response: IncomingMessage,
  silenceMs: number,
  silenceText: string,
): AsyncGenerator<string, void, void> {
  let over: NodeJS.Immediate | undefined;
  const silence = setTimeout(() => {
    // If this process was suspended, what has arrived meanwhile is read before the next turn.
    over = setImmediate(() => response.destroy(new Error(silenceText)));
  }, silenceMs);
  response.once('close', () => clearTimeout(silence));
  const lines = pipeline(response, split(), () => {}) as AsyncIterable<string>;
  response.on('data', () => {
    clearImmediate(over);
    silence.refresh();
  });
  for await (const line of lines) if (line !== '') yield line;
}
