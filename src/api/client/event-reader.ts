// Follows the events of one host, and switches to the next host when the stream breaks. Each stream begins with the
// recent events, so duplicates are skipped. Events have no sequence number, because each host has its own list: two
// events are the same if their JSON is.

import type { IncomingMessage } from 'node:http';
import { setTimeout as delay } from 'node:timers/promises';
import { HoldfastError } from '../../model/errors.ts';
import type { EventReply } from '../../schema/cluster/cluster.ts';
import { type ApiRequest, requestOf } from '../routes/call.ts';
import { linesOf, noteRemoval, type OnRemoved, responseTo } from './exchange.ts';
import { request } from './remote/transport.ts';

const retryMs = 200;
/** A live host sends a keep-alive every 5 s. */
const silenceMs = 15_000;
const rememberedEvents = 10_000;

export interface FollowOptions {
  readonly signal?: AbortSignal;
  /** Called whenever the stream was lost. The reader then reconnects until `signal` is aborted. */
  readonly onLost?: (reason: string) => void;
  readonly onRemoved?: OnRemoved | undefined;
}

export async function* readEvents(
  sockets: readonly string[],
  options: FollowOptions,
): AsyncGenerator<EventReply, void, void> {
  const seen = new Set<string>();
  for await (const line of followLines(sockets, requestOf('GET /v1/events'), options)) {
    if (!line.startsWith('data: ') || seen.has(line)) continue;
    seen.add(line);
    if (seen.size > rememberedEvents) seen.delete(seen.values().next().value as string);
    yield JSON.parse(line.slice('data: '.length)) as EventReply;
  }
}

/** The lines of a stream of server-sent events, from one host after the other. */
export async function* followLines(
  sockets: readonly string[],
  { path }: ApiRequest,
  { signal, onLost, onRemoved }: FollowOptions,
): AsyncGenerator<string, void, void> {
  while (!signal?.aborted) {
    for (const socket of sockets) {
      let open = false;
      try {
        const response = await openStream(socket, path, signal);
        noteRemoval(response, onRemoved);
        for await (const line of linesOf(response, silenceMs, 'the host stopped responding')) {
          open = true;
          yield line;
        }
        if (!signal?.aborted) onLost?.(`${socket}: the host ended the stream`);
      } catch (error) {
        if (signal?.aborted) return;
        if (error instanceof HoldfastError) throw error;
        if (!open) continue; // no stream was lost: there never was one
        onLost?.(`${socket}: ${error instanceof Error ? error.message : String(error)}`);
      }
      if (signal?.aborted) return;
    }
    await delay(retryMs, undefined, signal === undefined ? {} : { signal }).catch(() => undefined);
  }
}

async function openStream(
  socketPath: string,
  path: string,
  signal: AbortSignal | undefined,
): Promise<IncomingMessage> {
  const call = request({ socketPath, path, agent: false, signal });
  const response = await responseTo(call, undefined, silenceMs);
  if (response.statusCode === 200) return response;
  response.destroy();
  if (response.statusCode === 401)
    throw new HoldfastError('unauthenticated', 'The token has expired or was revoked');
  throw new Error(`the host answered ${response.statusCode}`);
}
