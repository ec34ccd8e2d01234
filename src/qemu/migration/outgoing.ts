// The source's side of a migration. QEMU writes the guest's state to a Unix socket, from which the daemon or its relay
// passes it on. So a migration ends with its daemon, and QEMU needs neither the network nor the host's key.

import { rm } from 'node:fs/promises';
import type { Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { firstDowntimeMs, type MigrationLimits } from '../../model/ha/migration.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type { MachineState } from '../../ports/hypervisor/migration.ts';
import type { GuestAccess } from '../guest-access.ts';
import { importSocket } from '../jail/sockets.ts';
import type { MemoryTransfers } from '../saved-memory/memory-transfers.ts';
import { SocketToStream } from '../stream-relays.ts';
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
  options: MigrationLimits,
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
    'dirty-bitmaps': false, // an older release may have left it on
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
export function outgoingStream(status: MigrationStatus, stream: Duplex): OutgoingTransfer {
  const transfer: OutgoingTransfer = new SocketToStream(stream, (error) =>
    broke(transfer, status, whyClosed(error)),
  );
  return transfer;
}

function whyClosed(error: string | null): string {
  return error === null ? 'the target closed the stream' : `its stream broke: ${error}`;
}

/** A stream into a memory object. Once it is as long as the guest's memory, `onFirstPass` is called until that returns true. */
export async function outgoingMemory(
  { record, memory }: Pick<GuestAccess, 'record'> & { readonly memory: MemoryTransfers },
  { name, socket }: ServedDisk,
  machine: () => MachineState,
  onFirstPass: () => boolean,
) {
  let passBytes = record()?.memoryBytes ?? 0;
  const closed = Promise.withResolvers<string | null>();
  const saver = await memory.saveMemory({
    to: { name, socket },
    machine,
    onProgress(streamBytes) {
      if (streamBytes >= passBytes && onFirstPass()) passBytes = Number.POSITIVE_INFINITY;
    },
    onClosed: (error) => closed.resolve(error),
  });
  const saved = saver.saved();
  // It also fails if the thread has died.
  saved.catch((error: Error) => closed.resolve(error.message));
  const transfer: OutgoingTransfer = {
    listen: (path) => saver.listen(path),
    close() {
      passBytes = Number.POSITIVE_INFINITY;
      void saver.close();
    },
  };
  const open = async (status: MigrationStatus): Promise<OutgoingTransfer> => {
    void closed.promise.then((error) => broke(transfer, status, whyClosed(error)));
    return transfer;
  };
  return { open, saved, close: () => transfer.close() };
}
