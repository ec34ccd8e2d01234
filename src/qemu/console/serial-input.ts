// Sends input to a guest's serial port. QEMU throttles the guest's output to the speed of whoever is connected to the
// port's socket, so the connection lasts only as long as the input takes. QEMU reads as fast as the guest does and
// hangs up when it reaches the end of the input, which serves as the acknowledgement.

import { connect } from 'node:net';
import { finished } from 'node:stream/promises';

export async function sendSerialInput(
  socketPath: string,
  bytes: Uint8Array,
  signal: AbortSignal,
): Promise<void> {
  const socket = connect(socketPath);
  socket.resume(); // the log has the same output
  socket.end(bytes);
  try {
    await finished(socket, { signal });
  } finally {
    socket.destroy();
  }
}
