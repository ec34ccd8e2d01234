// The reader's side of a disk that is being served. The reader holds the disk by its connection: closing the connection
// ends the service at once. A reader that has written to the disk asks for the end of the service instead, and reads on
// until the service has ended.

import { type IncomingMessage, request } from 'node:http';
import { createInterface } from 'node:readline';
import { errorCatalogue } from '../../model/errors.ts';
import type { ServeEndReply, ServeReply, ServeRequestBody } from '../schema/disk.ts';
import type { ErrorReply } from '../schema/vm.ts';

/** A stream shows a sign of life every 5 s; a host that was frozen does not. */
const silenceMs = 15_000;
/** Taking the lock may have to wait for the lease of a host that failed. */
const beginMs = 60_000;

export interface ServeOptions {
  readonly signal: AbortSignal;
  readonly onServing: (reply: ServeReply) => void;
}

/** Resolves with null when the service has ended because of `signal` and all that was written is durable; otherwise
 * with why it ended. */
export async function followService(
  socketPath: string,
  path: string,
  body: ServeRequestBody,
  { signal, onServing }: ServeOptions,
): Promise<ErrorReply | null> {
  const broken = (why: string): ErrorReply => ({
    code: 'unreachable',
    message: `The host at ${socketPath} is gone (${why}): the disk is served no longer.`,
    todo: errorCatalogue.unreachable.todo,
  });
  try {
    const response = await post(socketPath, path, body, signal);
    const finish = () => askToFinish(socketPath, path, (error) => response.destroy(error));
    if (signal.aborted) finish();
    signal.addEventListener('abort', finish, { once: true });
    const silence = setTimeout(() => {
      // If this process itself stood still, what came meanwhile is read in this very turn.
      const over = setImmediate(() => response.destroy(new Error('it fell silent')));
      response.once('data', () => clearImmediate(over));
    }, silenceMs);
    response.on('data', () => silence.refresh());
    const isServing = response.statusCode === 200;
    try {
      let begun = false;
      for await (const line of createInterface({ input: response })) {
        if (line === '') continue;
        const value = JSON.parse(line) as ServeReply | ServeEndReply | ErrorReply;
        if (!isServing) return value as ErrorReply;
        if ('ended' in value) return value.ended;
        if (!begun) onServing(value as ServeReply);
        begun = true;
      }
    } finally {
      clearTimeout(silence);
      signal.removeEventListener('abort', finish);
      response.destroy();
    }
    return signal.aborted ? null : broken('it hung up');
  } catch (error) {
    if (error === notBegun) return null;
    return broken(error instanceof Error ? error.message : String(error));
  }
}

/** The error of a service that was given up before there was an answer. */
const notBegun = new Error('not begun');

function askToFinish(socketPath: string, path: string, failed: (error: Error) => void): void {
  request({ socketPath, path, method: 'DELETE', agent: false }, (answer) => answer.resume())
    .on('error', failed)
    .end();
}

function post(
  socketPath: string,
  path: string,
  body: ServeRequestBody,
  signal: AbortSignal,
): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    const text = JSON.stringify(body);
    const headers = {
      'content-type': 'application/json',
      'content-length': Buffer.byteLength(text),
    };
    const call = request({ socketPath, path, method: 'POST', agent: false, headers });
    const timer = setTimeout(() => call.destroy(new Error('no answer')), beginMs);
    const leave = () => call.destroy(notBegun);
    if (signal.aborted) leave();
    signal.addEventListener('abort', leave, { once: true });
    call.once('response', (response) => {
      clearTimeout(timer);
      signal.removeEventListener('abort', leave);
      resolve(response);
    });
    call.on('error', (error) => {
      clearTimeout(timer);
      reject(error);
    });
    call.end(text);
  });
}
