// The target's side of a migration: passes the admitted stream or channels to the Unix socket at which QEMU waits.

import { existsSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { aboutVm } from '../../model/errors.ts';
import { pause } from '../../ports/clock.ts';
import type { StreamEndpoint } from '../../ports/hypervisor/migration.ts';
import type { GuestAccess } from '../guest-access.ts';
import { guestFailed } from '../run-files.ts';
import type { Encryption } from './encryption.ts';
import { type Relay, startRelay } from './relay.ts';
import type { MigrationStatus } from './status.ts';
import type { ExpectedStream, MigrationStreams } from './streams.ts';

const linkTimeoutMs = 10_000;
const linkPollMs = 2;

export interface IncomingTransfer {
  readonly endpoint: StreamEndpoint;
  close(): void;
}

/** QEMU takes multifd only before it listens. A jailed guest's socket appears when its guard has linked it. */
export async function listenForState({ vm, clock, files, qmp }: GuestAccess): Promise<void> {
  await qmp().execute('migrate-incoming', { uri: `unix:${files.receiveSocket}` });
  const giveUpAtMs = clock.now() + linkTimeoutMs;
  while (!existsSync(files.receiveSocket)) {
    if (clock.now() > giveUpAtMs)
      throw guestFailed(aboutVm(vm, `${files.receiveSocket} is missing`));
    await pause(clock, linkPollMs);
  }
}

/** QEMU decrypts, and a relay process moves the bytes. */
export function incomingChannels(
  { guardPath, files }: GuestAccess,
  status: MigrationStatus,
  streams: MigrationStreams,
  encryption: Encryption,
): IncomingTransfer {
  let relay: Relay | null = null;
  const onBroken = (reason: string): void => {
    if (!status.hasReached('completed')) status.fail(reason);
    relay?.close();
  };
  const expected = streams.channels.expect(1 + encryption.multifdChannels, (channels) => {
    try {
      relay = startRelay({
        guardPath,
        direction: 'in',
        socket: files.receiveSocket,
        channels,
        onBroken,
      });
    } catch (error) {
      onBroken(`its relay did not start: ${(error as Error).message}`);
    }
  });
  return {
    endpoint: { encryption, tokens: expected.tokens },
    close() {
      expected.cancel();
      relay?.close();
    },
  };
}

/** One plain stream, through the daemon. */
export class IncomingStream implements IncomingTransfer {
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
