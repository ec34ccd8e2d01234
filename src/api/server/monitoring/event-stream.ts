// Events as server-sent events (WHATWG HTML, section 9.2): first the host's recent events, then each new one. A client
// that stops reading is disconnected, because its events would be buffered without bound; it gets the recent events
// again when it reconnects. Comment lines are keep-alives.

import type { ServerResponse } from 'node:http';

export const maxUnsentBytes = 4 * 1024 * 1024;

export interface EventStreams {
  /** Begins a stream, and returns a function that sends a message on it. `onEnd` is called once. */
  open(response: ServerResponse, onEnd: () => void): (message: string) => void;
  /** Ends all streams properly, so that readers see an end and not a reset. */
  close(): void;
}

export function createEventStreams(heartbeatMs = 5000): EventStreams {
  const ends = new Set<() => void>();
  let closed = false;

  function open(response: ServerResponse, onEnd: () => void): (message: string) => void {
    response.writeHead(200, {
      'content-type': 'text/event-stream; charset=utf-8',
      'cache-control': 'no-store',
      connection: 'close',
    });
    const beat = setInterval(() => response.write(':\n\n'), heartbeatMs);
    const finish = (): void => {
      clearInterval(beat);
      if (ends.delete(end)) onEnd();
    };
    const end = (): void => {
      finish();
      response.end();
    };
    ends.add(end);
    response.on('close', finish);
    response.on('error', finish);
    if (closed) end();
    return (message) => {
      if (!ends.has(end)) return;
      if (response.writableLength <= maxUnsentBytes) return void response.write(`${message}\n\n`);
      finish();
      response.destroy();
    };
  }

  return {
    open,
    close() {
      closed = true;
      for (const end of [...ends]) end();
    },
  };
}
