// A reply that is a file, as a stream of any length.

import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import type { ErrorReply } from '../../schema/common.ts';
import { errorTrailer } from '../../schema/protocol.ts';
import { type ApiRequest, requestOf } from '../routes/call.ts';
import { ApiError } from './errors.ts';
import { admittedResponse, begin, parseReply, responseTo } from './exchange.ts';

export { type ApiRequest, requestOf };

const silenceMs = 600_000;

function brokenOff(cause: unknown): ApiError {
  const message = `The download broke off (${(cause as Error).message}).`;
  return new ApiError({ code: 'unreachable', message, todo: '' }, { cause });
}

/** Resolves when the reply begins. The stream throws at its end unless it is complete. */
export async function download(
  socket: string,
  request: ApiRequest,
  signal: AbortSignal,
): Promise<AsyncIterable<Buffer>> {
  const response = await admittedResponse(() => ask(socket, request, signal));
  if (response.statusCode !== 200) parseReply(response.statusCode ?? 0, await text(response));
  return contentOf(response);
}

function ask(socket: string, request: ApiRequest, signal: AbortSignal): Promise<IncomingMessage> {
  signal.throwIfAborted();
  const call = begin(socket, request).setHeader('te', 'trailers');
  call.setTimeout(silenceMs, () => call.destroy(new Error('the host is silent')));
  signal.addEventListener('abort', () => call.destroy());
  return responseTo(call).catch((error: unknown) => Promise.reject(brokenOff(error)));
}

async function* contentOf(response: IncomingMessage): AsyncGenerator<Buffer> {
  try {
    yield* response;
  } catch (error) {
    throw brokenOff(error);
  }
  const failure = response.trailers[errorTrailer];
  if (failure === undefined) return;
  throw new ApiError(JSON.parse(Buffer.from(failure, 'base64').toString()) as ErrorReply);
}
