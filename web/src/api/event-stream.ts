// Reads server-sent events. `EventSource` hides keep-alives, without which a host that has vanished looks like a quiet one.

import { createParser } from 'eventsource-parser';
import type { ApiRequest } from '../../../src/api/routes/call.ts';
import { send } from './client.ts';

/** The host sends a keep-alive every 5 s. */
const silenceMs = 15_000;

export interface StreamListener {
  opened(): void;
  message(type: string, data: unknown): void;
}

/** Ends when the stream ends, fails, falls silent or is aborted. */
export async function readEventStream(
  request: ApiRequest,
  listener: StreamListener,
  signal: AbortSignal,
): Promise<void> {
  const silent = new AbortController();
  let timer = setTimeout(() => silent.abort(), silenceMs);
  try {
    const { body } = await send(request, { signal: AbortSignal.any([signal, silent.signal]) });
    if (body === null) return;
    listener.opened();
    const reader = body.pipeThrough(new TextDecoderStream()).getReader();
    const parser = createParser({
      onEvent: ({ event = 'message', data }) => listener.message(event, JSON.parse(data)),
    });
    for (let chunk = await reader.read(); !chunk.done; chunk = await reader.read()) {
      clearTimeout(timer);
      timer = setTimeout(() => silent.abort(), silenceMs);
      parser.feed(chunk.value);
    }
  } catch {
    // The caller connects again, whatever the cause.
  } finally {
    clearTimeout(timer);
    silent.abort();
  }
}
