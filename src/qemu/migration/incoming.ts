// The target's side of a migration: relays the one admitted stream to the Unix socket at which QEMU waits.

import { connect, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { HostId } from '../../model/ids.ts';
import type { StreamEndpoint } from '../../ports/migration.ts';
import type { ExpectedStream, MigrationStreams } from './streams.ts';

export class IncomingTransfer {
  readonly #expected: ExpectedStream;
  #stream: Duplex | null = null;
  #local: Socket | null = null;

  constructor(streams: MigrationStreams, source: HostId, socket: string) {
    this.#expected = streams.expect(source, (stream) => this.#relay(stream, socket));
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
  #relay(stream: Duplex, socket: string): void {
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
