// The source's side of a migration. QEMU writes the guest's state to a Unix socket, from which the daemon or its relay
// passes it on. So a migration ends with its daemon, and QEMU needs neither the network nor the host's key.

import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { firstDowntimeMs, type MigrationLimits } from '../../model/ha/migration.ts';
import type { GuestAccess } from '../guest-access.ts';
import { importSocket } from '../jail/sockets.ts';
import { type Relay, startRelay } from './relay.ts';
import { type MigrationStatus, setCapabilities } from './status.ts';

/** QEMU's default is 128 MiB/s, and it has no value for "no limit". */
export const unlimitedBytesPerSecond = 2 ** 40;

export interface OutgoingTransfer {
  listen(socket: string): Promise<void>;
  close(): void;
}

export async function beginTransfer(
  { files, record, qmp }: GuestAccess,
  status: MigrationStatus,
  transfer: OutgoingTransfer,
  options: MigrationLimits & { readonly hasBitmaps: boolean },
): Promise<void> {
  const { bandwidthBytesPerSecond = unlimitedBytesPerSecond, autoConverge = true } = options;
  const jail = record()?.jail;
  await rm(files.sendSocket, { force: true });
  status.assertAlive();
  await transfer.listen(files.sendSocket);
  status.assertAlive();
  if (jail !== undefined) await importSocket(jail, files.sendSocket);
  await setCapabilities(qmp(), {
    events: true,
    'pause-before-switchover': true,
    'auto-converge': autoConverge,
    'dirty-bitmaps': options.hasBitmaps,
  });
  await qmp().execute('migrate-set-parameters', {
    'max-bandwidth': Math.max(1024, Math.round(bandwidthBytesPerSecond)),
    'downtime-limit': firstDowntimeMs(options),
  });
  status.assertAlive();
  await qmp().execute('migrate', { uri: `unix:${files.sendSocket}` });
}

/** The target may close as soon as it has loaded the state, before this QEMU reports completion. If anything is left to
 * send, QEMU fails by itself. */
function broke(transfer: OutgoingTransfer, status: MigrationStatus, reason: string): void {
  if (!status.hasReached('device')) status.fail(reason);
  transfer.close();
}

/** QEMU encrypts, and a relay process moves the bytes. */
export function outgoingChannels(
  guardPath: string,
  status: MigrationStatus,
  channels: readonly Socket[],
): OutgoingTransfer {
  let relay: Relay | null = null;
  const onBroken = (reason: string): void => broke(transfer, status, reason);
  const transfer: OutgoingTransfer = {
    async listen(socket) {
      if (channels.some(({ destroyed }) => destroyed))
        return onBroken('the target closed the stream');
      relay = startRelay({ guardPath, direction: 'out', socket, channels, onBroken });
      await relay.started;
    },
    close() {
      for (const channel of channels) channel.destroy();
      relay?.close();
    },
  };
  return transfer;
}

/** One plain stream, through the daemon. */
export class OutgoingStream implements OutgoingTransfer {
  readonly #stream: Duplex;
  #server: Server | null = null;
  #local: Socket | null = null;

  constructor(status: MigrationStatus, stream: Duplex) {
    this.#stream = stream;
    let reason = 'the target closed the stream';
    stream.on('error', (error) => {
      reason = `its stream broke: ${error.message}`;
    });
    stream.once('close', () => broke(this, status, reason));
    stream.resume();
  }

  async listen(socket: string): Promise<void> {
    const server = createServer((local) => this.#relay(local));
    this.#server = server;
    // An accept can fail, too. The closed stream then fails the migration.
    server.on('error', () => this.close());
    await once(server.listen(socket), 'listening');
  }

  close(): void {
    this.#server?.close();
    this.#server = null;
    this.#local?.destroy();
    this.#stream.destroy();
  }

  #relay(local: Socket): void {
    local.on('error', () => this.close());
    if (this.#local !== null || this.#stream.destroyed) return void local.destroy();
    this.#local = local;
    local.pipe(this.#stream);
  }
}
