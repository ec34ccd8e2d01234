// The open connections of the HTTPS port, and their limits. At a limit, the oldest connection on which nobody has signed
// in makes room for the new one, so that such clients cannot keep the users out.

import type { Socket } from 'node:net';

export const maxConnections = 2048;
export const maxConnectionsPerAddress = 256;

/** A TLS socket has the same key as the TCP socket below it. */
const keyOf = ({ remoteAddress, remotePort, localAddress }: Socket): string =>
  `${remoteAddress} ${remotePort} ${localAddress}`;

interface Connection {
  readonly socket: Socket;
  readonly address: string;
  readonly key: string;
}

export class Connections {
  readonly #byAddress = new Map<string, Set<Connection>>();
  /** Oldest first. */
  readonly #anonymous = new Map<string, Connection>();
  #count = 0;

  /** Destroys the socket if there is no room for it. */
  add(socket: Socket): void {
    const connection = { socket, address: socket.remoteAddress ?? '', key: keyOf(socket) };
    if (!this.#makeRoom(connection.address)) return void socket.destroy();
    // Finds clients that have vanished with a console open.
    socket.setKeepAlive(true, 60_000);
    const ofAddress = this.#byAddress.get(connection.address) ?? new Set();
    this.#byAddress.set(connection.address, ofAddress.add(connection));
    this.#anonymous.set(connection.key, connection);
    this.#count += 1;
    socket.once('close', () => this.#forget(connection));
  }

  /** A request with a valid token has come over this socket. */
  signedIn(socket: Socket): void {
    this.#anonymous.delete(keyOf(socket));
  }

  all(): Socket[] {
    return [...this.#byAddress.values()].flatMap((all) => [...all].map(({ socket }) => socket));
  }

  #makeRoom(address: string): boolean {
    const ofAddress = this.#byAddress.get(address) ?? new Set();
    const isAddressFull = ofAddress.size >= maxConnectionsPerAddress;
    if (!isAddressFull && this.#count < maxConnections) return true;
    for (const connection of isAddressFull ? ofAddress : this.#anonymous.values()) {
      if (!this.#anonymous.has(connection.key)) continue;
      this.#forget(connection);
      connection.socket.destroy();
      return true;
    }
    return false;
  }

  #forget(connection: Connection): void {
    const ofAddress = this.#byAddress.get(connection.address);
    if (ofAddress?.delete(connection) !== true) return;
    if (ofAddress.size === 0) this.#byAddress.delete(connection.address);
    if (this.#anonymous.get(connection.key) === connection) this.#anonymous.delete(connection.key);
    this.#count -= 1;
  }
}
