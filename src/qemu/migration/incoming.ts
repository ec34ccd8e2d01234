// The target's side of a migration: relays the one admitted stream to the Unix socket at which QEMU waits.

import { connect, type Socket } from 'node:net';
import type { Readable } from 'node:stream';
import type { StreamEndpoint } from '../../ports/hypervisor/migration.ts';
import type { ExpectedStream } from './streams.ts';

export class IncomingTransfer {
  readonly #expected: ExpectedStream;
  #stream: Readable | null = null;
  #local: Socket | null = null;

  constructor(expect: (onStream: (stream: Readable) => void) => ExpectedStream, socket: string) {
    this.#expected = expect((stream) => this.#relay(stream, socket));
  }

  get endpoint(): StreamEndpoint {
    return this.#expected.endpoint;
  }

  close(): void {
    this.#expected.cancel();
    this.#stream?.destroy();
    this.#local?.destroy();
  }

  /** QEMU decides whether the stream was complete: if it ends early, QEMU exits. */
  #relay(stream: Readable, socket: string): void {
    const local = connect(socket);
    this.#stream = stream;
    this.#local = local;
    // An error is always followed by `close`.
    stream.on('error', () => {});
    local.on('error', () => {});
    stream.once('close', () => local.end());
    local.once('close', () => stream.destroy());
    stream.pipe(local);
    local.resume();
  }
}
