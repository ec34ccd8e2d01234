// `holdfast vm vnc`: a TCP port on loopback for the caller's own VNC viewers. Each connection goes to where the VM runs at that
// moment, so a viewer only has to reconnect after a failover.

import { once, setMaxListeners } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import { addAbortSignal } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { ConsoleClient } from '../../api/client/console.ts';
import { HoldfastError } from '../../model/errors.ts';
import { peerUid } from '../../platform/linux/socket-owner.ts';
import { describeError } from '../shell/failure.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';

const address = '127.0.0.1';
/** The ports of the VNC displays :0 to :99. */
const defaultPorts = Array.from({ length: 100 }, (_, display) => 5900 + display);

/** Runs until it is interrupted. Without `port`, takes the first free one from 5900. */
export async function serveVnc(session: Session, nameOrId: string, port?: number): Promise<void> {
  const ended = new AbortController();
  setMaxListeners(0, ended.signal);
  const consoles = new ConsoleClient(await session.client(), ended.signal);
  const { vm, name } = await consoles.check(nameOrId, 'display');
  const server = createServer({ noDelay: true }, (viewer) => {
    addAbortSignal(ended.signal, viewer).on('error', () => viewer.destroy());
    const connect = async (): Promise<Socket> => {
      await assertOwnViewer(viewer, session.io.env['SUDO_UID']);
      return consoles.vnc(vm);
    };
    relay(viewer, connect).catch((error: unknown) => {
      if (!ended.signal.aborted)
        session.io.err(`Refused a viewer: ${describeError(error).message}\n`);
    });
  });
  const listening = await listen(server, port === undefined ? defaultPorts : [port]);
  const signals = interruption('The VNC proxy');
  session.print(
    { vm, name, address, port: listening },
    () => `The display of ${name} is at vnc://${address}:${listening}. Press Ctrl-C to stop.\n`,
  );
  await signals.promise.catch(() => {});
  signals.release();
  server.close();
  ended.abort();
}

/** VNC has no login here, so the port serves only the user of this command, the one who has run it with sudo, and root. */
async function assertOwnViewer(viewer: Socket, sudoUid: string | undefined): Promise<void> {
  const uid = await peerUid(viewer);
  if (uid === null)
    throw new HoldfastError('forbidden', 'Linux does not say whose connection it is');
  if (uid !== 0 && uid !== process.getuid?.() && String(uid) !== sudoUid)
    throw new HoldfastError('forbidden', `It belongs to another user of this machine (uid ${uid})`);
}

/** Rejects only if the viewer is refused, or the display cannot be reached. */
async function relay(viewer: Socket, connect: () => Promise<Socket>): Promise<void> {
  try {
    const display = await connect();
    await Promise.race([pipeline(viewer, display), pipeline(display, viewer)]).catch(() => {});
    display.destroy();
  } finally {
    viewer.destroy();
  }
}

async function listen(server: Server, ports: readonly number[]): Promise<number> {
  const hint = 'Choose another port with --port; 0 takes any free one.';
  for (const port of ports) {
    try {
      await once(server.listen(port, address), 'listening');
      return (server.address() as AddressInfo).port;
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      if (code === 'EADDRINUSE') continue;
      const text = `Cannot listen on ${address}:${port} (${code})`;
      throw new HoldfastError('bad-request', text, { cause, hint });
    }
  }
  const which =
    ports.length === 1 ? `Port ${ports[0]} is` : `Ports ${ports[0]} to ${ports.at(-1)} are`;
  throw new HoldfastError('conflict', `${which} in use on ${address}`, { hint });
}
