// The connections that carry the memory of migrating guests. Each is a mutual TLS 1.3 connection of its own, so it never
// queues ahead of heartbeats. It goes to the port of the storage network, or during a detour to that of the HA network.
// The listener tells it from a session by its ALPN name.
//
// The source sends the one-time token that the target has issued for it. The target answers with one byte if it admits
// the stream, and closes the connection if not. After that only the source sends.
//
// Such a stream passes through the control thread. It serves guests whose hypervisor cannot encrypt;
// all others use `channels`.

import { randomBytes } from 'node:crypto';
import type { Socket } from 'node:net';
import { connect, type TLSSocket } from 'node:tls';
import { parseAddress } from '../../model/address.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { isOlder } from '../../model/revocation.ts';
import type { StreamEndpoint } from '../../ports/hypervisor/migration.ts';
import type { Log } from '../../ports/log.ts';
import { ChannelAdmissions, dialChannels } from './data/migration-channels.ts';
import { hostAt, readIdentity, type TlsCredentials } from './identity.ts';
import type { Member } from './members.ts';
import { hasForeignPeer } from './trust.ts';

export const migrationProtocol = 'holdfast-migration-1';

const revoked = 'the certificate of the other host was revoked';
const tokenBytes = 32;
const admitted = Buffer.from('+');
const admissionTimeoutMs = 5000;
/** QEMU sends ten times a second, except while the guest's disks are flushed. */
const idleTimeoutMs = 20_000;

export interface MigrationStreamOptions {
  readonly credentials: TlsCredentials;
  readonly log: Log;
  memberOf(host: HostId): Member | undefined;
  /** Whether the host is to be reached on the HA network. Default: none is. */
  readonly isDetoured?: (host: HostId) => boolean;
}

interface Admission {
  readonly source: HostId;
  onStream(stream: TLSSocket): void;
}

/** Resolves with the next bytes; rejects if the connection ends or stays silent. */
function readExactly(socket: TLSSocket, count: number): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => socket.destroy(new Error('timed out')), admissionTimeoutMs);
    const read = (): void => {
      const bytes = socket.read(count) as Buffer | null;
      if (bytes === null) return;
      clearTimeout(timer);
      socket.off('readable', read);
      resolve(bytes);
    };
    socket.on('readable', read);
    socket.on('error', reject);
    socket.once('close', () => {
      clearTimeout(timer);
      reject(new Error('it closed the connection'));
    });
  });
}

function prepared(socket: TLSSocket): TLSSocket {
  const silence = `nothing was transferred for ${idleTimeoutMs / 1000} s`;
  socket.setTimeout(idleTimeoutMs, () => socket.destroy(new Error(silence)));
  return socket.setNoDelay(true);
}

function cannotOpen(target: HostId, cause: unknown): HoldfastError {
  const text = `Cannot open a migration stream to ${target}: ${(cause as Error).message}`;
  return new HoldfastError('unreachable', text, { cause });
}

export class TlsMigrationStreams {
  readonly channels = new ChannelAdmissions();
  readonly #options: MigrationStreamOptions;
  /** By token. */
  readonly #admissions = new Map<string, Admission>();
  readonly #streams = new Set<TLSSocket>();
  #credentials: TlsCredentials;

  constructor(options: MigrationStreamOptions) {
    this.#options = options;
    this.#credentials = options.credentials;
  }

  /** For the streams that are opened from now on. */
  setCredentials(credentials: TlsCredentials): void {
    this.#credentials = credentials;
  }

  expect(
    source: HostId,
    onStream: Admission['onStream'],
  ): { readonly endpoint: StreamEndpoint; cancel(): void } {
    const token = randomBytes(tokenBytes).toString('hex');
    this.#admissions.set(token, { source, onStream });
    return { endpoint: { token }, cancel: () => void this.#admissions.delete(token) };
  }

  /** Takes a connection whose peer has proved that it is the current installation of this host. */
  accept(host: HostId, socket: TLSSocket): void {
    const admit = (bytes: Buffer): void => {
      const token = bytes.toString('hex');
      const admission = this.#admissions.get(token);
      if (this.#member(host) === null) throw new Error('it is not a member of the cluster');
      if (admission?.source !== host) throw new Error('no migration from it has this token');
      if (this.#isRevoked(socket)) throw new Error(revoked);
      this.#admissions.delete(token);
      socket.write(admitted);
      admission.onStream(this.#track(socket));
    };
    readExactly(socket, tokenBytes)
      .then(admit)
      .catch((error: Error) => {
        this.#options.log.warn(`refused a migration stream from ${host}: ${error.message}`);
        socket.destroy();
      });
  }

  /** Rejects with `unreachable`. */
  async open(target: HostId, endpoint: StreamEndpoint): Promise<TLSSocket> {
    let socket: TLSSocket | null = null;
    try {
      socket = this.#dial(target);
      socket.write(Buffer.from((endpoint as { readonly token: string }).token, 'hex'));
      const answer = await readExactly(socket, admitted.length);
      if (this.#isRevoked(socket)) throw new Error(revoked);
      if (socket.alpnProtocol === migrationProtocol && answer.equals(admitted)) {
        return this.#track(socket);
      }
      throw new Error('it speaks another protocol');
    } catch (cause) {
      socket?.destroy();
      throw cannotOpen(target, cause);
    }
  }

  /** Rejects with `unreachable`. */
  async openChannels(target: HostId, tokens: readonly string[]): Promise<Socket[]> {
    try {
      return await dialChannels(this.#find(target).address, tokens);
    } catch (cause) {
      throw cannotOpen(target, cause);
    }
  }

  closeRevoked(): void {
    for (const socket of this.#streams)
      if (this.#isRevoked(socket)) socket.destroy(new Error(revoked));
  }

  #isRevoked(socket: TLSSocket): boolean {
    const identity = hostAt(socket);
    const member = identity && this.#member(identity.name);
    if (identity === null || member === null || isOlder(identity, member)) return true;
    return hasForeignPeer(socket, this.#credentials.ca);
  }

  #track(socket: TLSSocket): TLSSocket {
    this.#streams.add(socket);
    return prepared(socket).once('close', () => this.#streams.delete(socket));
  }

  #member(host: HostId): Member | null {
    const member = this.#options.memberOf(host);
    return member === undefined || member.removed ? null : member;
  }

  #find(target: HostId): { member: Member; address: { host: string; port: number } } {
    const member = this.#member(target);
    const key = this.#options.isDetoured?.(target) === true ? 'haAddress' : 'storageAddress';
    const address = member && parseAddress(member[key]);
    if (member === null || address === null) throw new Error('it is not a member of the cluster');
    return { member, address };
  }

  #dial(target: HostId): TLSSocket {
    const { member, address } = this.#find(target);
    const { ca, certificate: cert, key } = this.#credentials;
    return connect({
      ...address,
      ca,
      cert,
      key,
      minVersion: 'TLSv1.3',
      ALPNProtocols: [migrationProtocol],
      checkServerIdentity: (_, certificate) => {
        const identity = readIdentity(certificate);
        const isTarget = identity?.role === 'host' && identity.name === target;
        if (isTarget && !isOlder(identity, member)) return undefined;
        return new Error(`the certificate at ${address.host} is not that of ${target}`);
      },
    });
  }
}
