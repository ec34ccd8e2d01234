// The source's side of a migration. QEMU writes the guest's state to a Unix socket of the daemon, which relays it to the
// target. So a migration ends with its daemon, and QEMU needs neither the network nor the host's key.

import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { createServer, type Server, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import type { MigrationLimits } from '../../model/ha/migration.ts';
import { importSocket } from '../jail/sockets.ts';
import type { QmpClient } from '../qmp/qmp.ts';
import { type MigrationStatus, setCapabilities } from './status.ts';

/** QEMU's default is 128 MiB/s, and it has no value for "no limit". */
const unlimitedBytesPerSecond = 2 ** 40;

export class OutgoingTransfer {
  readonly #status: MigrationStatus;
  readonly #stream: Duplex;
  #server: Server | null = null;
  #local: Socket | null = null;

  constructor(status: MigrationStatus, stream: Duplex) {
    this.#status = status;
    this.#stream = stream;
    let reason = 'the target closed the stream';
    stream.on('error', (error) => {
      reason = `its stream broke: ${error.message}`;
    });
    stream.once('close', () => {
      // The target closes as soon as it has loaded the state, which may be before this QEMU reports completion. If
      // anything is left to send, QEMU fails by itself.
      if (!status.hasReached('device')) status.fail(reason);
      this.close();
    });
    stream.resume();
  }

  /** `jail` is `RunFiles.jail` if the guest is jailed. */
  async begin(
    qmp: QmpClient,
    place: { readonly socket: string; readonly jail: string | undefined },
    { bandwidthBytesPerSecond = unlimitedBytesPerSecond, autoConverge = true }: MigrationLimits,
    hasBitmaps: boolean,
  ): Promise<void> {
    await rm(place.socket, { force: true });
    const server = createServer((local) => this.#relay(local));
    this.#server = server;
    // An accept can fail, too. The closed stream then fails the migration.
    server.on('error', () => this.close());
    await once(server.listen(place.socket), 'listening');
    if (place.jail !== undefined) await importSocket(place.jail, place.socket);
    const states = { events: true, 'pause-before-switchover': true, 'auto-converge': autoConverge };
    await setCapabilities(qmp, { ...states, 'dirty-bitmaps': hasBitmaps });
    const bandwidth = Math.max(1024, Math.round(bandwidthBytesPerSecond));
    await qmp.execute('migrate-set-parameters', { 'max-bandwidth': bandwidth });
    this.#status.assertAlive();
    await qmp.execute('migrate', { uri: `unix:${place.socket}` });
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
