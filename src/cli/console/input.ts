// Sends standard input to the guest, in order and at most once. Keys that are typed while the VM is away are dropped,
// because they were meant for a guest that is gone. Piped input waits for the VM instead.

import type { Readable } from 'node:stream';

/** Small enough for a slow guest to read within the time that the API allows a request. */
const sliceBytes = 256;
/** Limits what a paste can queue. */
const maxQueuedBytes = 1024 * 1024;

export interface GuestPort {
  isConnected(): boolean;
  connected(): Promise<void>;
  send(bytes: Buffer): Promise<void>;
}

/** Resolves when the guest has received all input. */
export async function sendPiped(input: Readable, port: GuestPort): Promise<void> {
  for await (const chunk of input as AsyncIterable<Buffer>) {
    for (let offset = 0; offset < chunk.length; offset += sliceBytes) {
      await port.connected();
      await port.send(chunk.subarray(offset, offset + sliceBytes));
    }
  }
}

/** Resolves at the escape key or the end of the input. The input is read all the time, so that the escape key works
 * when the guest hangs. */
export function sendKeys(
  input: Readable,
  port: GuestPort,
  options: { readonly escapeKey: number; onDropped(reason: string): void },
): Promise<void> {
  let queued = Buffer.alloc(0);
  let isSending = false;

  async function flush(): Promise<void> {
    isSending = true;
    try {
      while (queued.length > 0) {
        const slice = queued.subarray(0, sliceBytes);
        queued = queued.subarray(slice.length);
        await port.send(slice);
      }
    } catch (error) {
      queued = Buffer.alloc(0);
      options.onDropped(error instanceof Error ? error.message : String(error));
    }
    isSending = false;
  }

  function enqueue(keys: Buffer): void {
    if (!port.isConnected()) return;
    if (queued.length > maxQueuedBytes)
      return options.onDropped('Too much input; some was dropped');
    queued = Buffer.concat([queued, keys]);
    if (!isSending) void flush();
  }

  return new Promise((resolve) => {
    input.on('data', (keys: Buffer) =>
      keys.includes(options.escapeKey) ? resolve() : enqueue(keys),
    );
    input.once('end', resolve);
    input.on('error', () => resolve());
  });
}
