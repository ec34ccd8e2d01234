// Connects to a disk that is backed up or restored.

import { HoldfastError } from '../../model/errors.ts';
import { enlargeSendBuffer } from '../../platform/linux/send-buffer.ts';
import { connectNbd } from '../../platform/net/nbd-socket.ts';
import type { NbdDisk } from '../../ports/backup-repositories.ts';
import { type NbdClient, nbdFailure } from '../../ports/nbd/client.ts';

/** Linux doubles it. */
const sendBufferBytes = 2 * 2 ** 20;

export async function connectDisk(
  { name, socketPath, exportName, sizeBytes }: NbdDisk,
  signal: AbortSignal,
  context?: string,
): Promise<NbdClient> {
  function errorOf(what: string, errno: number | null): HoldfastError {
    if (signal.reason instanceof HoldfastError) return signal.reason;
    return nbdFailure(`I/O on ${name} failed: its export ${what}`, errno, '');
  }
  const client = await connectNbd(socketPath, { exportName, context, errorOf }, signal, (socket) =>
    enlargeSendBuffer(socket, sendBufferBytes),
  );
  if (client.sizeBytes >= sizeBytes) return client;
  client.close();
  throw errorOf('is too small', null);
}
