// The client side of a served disk. The open connection holds the export, and closing it ends the export at once. To
// keep its writes, the client asks the host to finish instead, and reads on until the host has done so.

import { addAbortListener } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { errorCatalogue } from '../../model/errors.ts';
import type { ErrorReply } from '../../schema/common.ts';
import type { ServeEndReply, ServeReply, ServeRequestBody } from '../../schema/storage/disk.ts';
import { type ApiRequest, type ParamsOf, requestOf } from '../routes/call.ts';
import { admittedResponse, begin, linesOf, responseTo } from './exchange.ts';

/** A live host sends a keep-alive every 5 s. */
const silenceMs = 15_000;
/** Taking the lock may have to wait for the lease of a host that failed. */
const beginMs = 60_000;

export type DiskPlace = ParamsOf<'POST /v1/vms/:vm/disks/:disk/serve'>;

export interface ServeOptions {
  readonly signal: AbortSignal;
  readonly onServing: (reply: ServeReply) => void;
}

/** Resolves with null when the service has ended because of `signal` and all that was written is durable; otherwise
 * with why it ended. */
export async function followService(
  socketPath: string,
  place: DiskPlace,
  body: ServeRequestBody,
  { signal, onServing }: ServeOptions,
): Promise<ErrorReply | null> {
  const broken = (why: string): ErrorReply => ({
    code: 'unreachable',
    message: `Lost the connection to the host at ${socketPath} (${why}); the disk is no longer served.`,
    todo: errorCatalogue.unreachable.hint,
  });
  try {
    const serve = requestOf('POST /v1/vms/:vm/disks/:disk/serve', { ...place, body });
    const response = await admittedResponse(() => post(socketPath, serve, signal));
    // Only the snapshots of a disk can be served several times at once.
    const query = body.snapshot === undefined ? {} : { socket: body.socket };
    const end = requestOf('DELETE /v1/vms/:vm/disks/:disk/serve', { ...place, query });
    const finish = () =>
      void admittedResponse(() => post(socketPath, end, null)).then(
        (answer) => answer.resume(),
        (error: Error) => response.destroy(error),
      );
    if (signal.aborted) finish();
    signal.addEventListener('abort', finish, { once: true });
    const isServing = response.statusCode === 200;
    try {
      let begun = false;
      for await (const line of linesOf(response, silenceMs, 'it stopped responding')) {
        const value = JSON.parse(line) as ServeReply | ServeEndReply | ErrorReply;
        if (!isServing) return value as ErrorReply;
        if ('ended' in value) return value.ended;
        if (!begun) onServing(value as ServeReply);
        begun = true;
      }
    } finally {
      signal.removeEventListener('abort', finish);
      response.destroy();
    }
    return signal.aborted ? null : broken('it closed the connection');
  } catch (error) {
    if (error === notBegun) return null;
    return broken(error instanceof Error ? error.message : String(error));
  }
}

/** Marks a request that was aborted before the host answered. */
const notBegun = new Error('not begun');

/** Without a signal it waits for the answer without a limit. */
async function post(
  socketPath: string,
  sent: ApiRequest,
  signal: AbortSignal | null,
): Promise<IncomingMessage> {
  const call = begin(socketPath, sent);
  using _listener = signal && addAbortListener(signal, () => call.destroy(notBegun));
  if (signal?.aborted) call.destroy(notBegun);
  return await responseTo(call, sent.body, signal ? beginMs : undefined);
}
