// A Node stream as a `ConsoleChannel`. The stream is read only on demand, so it buffers no more than its high-water
// mark, and the rest waits at the sender.

import { type Readable, Writable } from 'node:stream';
import { HoldfastError } from '../../model/errors.ts';
import type { ConsoleChannel } from '../../ports/hypervisor/consoles.ts';

export function streamChannel(stream: Readable): ConsoleChannel {
  let wake = (): void => {};
  stream.on('readable', () => wake());
  stream.on('close', () => wake());
  stream.on('error', () => {}); // `read` reports it
  return {
    async read(maxBytes) {
      for (;;) {
        const bytes = stream.read(Math.min(maxBytes, stream.readableLength)) as Buffer | null;
        if (bytes !== null) return new Uint8Array(bytes);
        if (stream.errored !== null) throw broken(stream.errored);
        if (stream.destroyed) return null;
        await new Promise<void>((resolve) => (wake = resolve));
      }
    },
    write: (bytes) =>
      new Promise((resolve, reject) => {
        if (!(stream instanceof Writable)) throw new Error('The stream is read-only');
        stream.write(bytes, (error) => (error ? reject(broken(error)) : resolve()));
      }),
    close: () => void stream.destroy(),
  };
}

function broken(cause: Error): HoldfastError {
  const text = `The connection to the guest broke: ${cause.message}`;
  return new HoldfastError('not-running', text, { cause });
}
