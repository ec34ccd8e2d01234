// The daemon's connections to other hosts: its two networks, the streams of migrations, and those of its I/O workers and of keepers.

import { HoldfastError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import { oldestAccepted } from '../model/revocation.ts';
import type { Members } from '../platform/net/members.ts';
import { TlsMigrationStreams } from '../platform/net/migration-streams.ts';
import { TlsTransport } from '../platform/net/tls-transport.ts';
import type { HostPorts } from '../ports/ports.ts';
import type { HostCredentials } from './ca/host-credentials.ts';
import type { HostConfig } from './config.ts';
import { noteSuperseded } from './installation.ts';
import type { JoinTokens } from './join/tokens.ts';
import { KeeperLink } from './keeper/keeper-link.ts';
import { checksumCacheBytes } from './workers/cache-size.ts';
import { defaultWorkerCount, IoThreads } from './workers/io-threads.ts';

interface Daemon extends Pick<HostPorts, 'clock' | 'random' | 'log'> {
  readonly config: HostConfig;
  readonly members: Members;
  readonly certificates: HostCredentials;
  readonly tokens: JoinTokens;
  readonly membersChanged: () => void;
  readonly isDetoured: (host: HostId) => boolean;
}

export function createTransports(daemon: Daemon) {
  const { config, members, certificates, clock, random, log, tokens, membersChanged } = daemon;
  const credentials = certificates.current;
  const migrations = new TlsMigrationStreams({
    credentials,
    log,
    memberOf: members.get,
    isDetoured: daemon.isDetoured,
  });
  // Between two heartbeats a session may well be silent.
  const idleTimeoutMs = Math.max(2000, 4 * config.timings.heartbeatIntervalMs);
  const workers = openWorkers(daemon, idleTimeoutMs);
  const keepers = new KeeperLink({ ...daemon, log: log.child('keeper') });
  const network = (name: string, address: string) =>
    new TlsTransport({
      self: config.name,
      network: name,
      address,
      credentials,
      clock,
      random,
      log,
      idleTimeoutMs,
      isWitness: config.kind === 'witness',
      memberOf: members.get,
      onSuperseded(by) {
        if (noteSuperseded(members, config.name, by)) membersChanged();
      },
      onHoldRequest: keepers.received.bind(keepers),
      onMigrationStream: migrations.accept.bind(migrations),
      onMigrationChannel: migrations.channels.accept.bind(migrations.channels),
      ...(name === 'storage' && workers
        ? { onWorkerConnection: workers.accept.bind(workers) }
        : {}),
      onJoin: async (request, ticket) => {
        const before = JSON.stringify(members.all());
        try {
          return await tokens.accept(request, ticket);
        } finally {
          // A join that is refused in its last step has added the member, too.
          if (JSON.stringify(members.all()) !== before) membersChanged();
        }
      },
    });
  const storageNetwork = network('storage', config.storage.address);
  const haNetwork = network('HA', config.ha.address);
  for (const user of [storageNetwork, haNetwork, migrations]) {
    certificates.onChange((next) => user.setCredentials(next));
  }
  for (const user of [storageNetwork, haNetwork, migrations, workers]) {
    // Deferred, because the change may come from within a frame of a session that ends.
    members.onChange(() => clock.defer(() => user?.closeRevoked()));
  }
  for (const user of [migrations, workers]) certificates.onChange(() => user?.closeRevoked());
  return { storageNetwork, haNetwork, migrations, workers, keepers };
}

function openWorkers(
  { config, members, certificates, log }: Daemon,
  idleTimeoutMs: number,
): IoThreads | undefined {
  const count = config.storage.workers ?? defaultWorkerCount();
  if (count === 0 || config.kind === 'witness') return undefined;
  return new IoThreads({
    count,
    cacheBytes: checksumCacheBytes(config.capacity.memoryBytes),
    log,
    logLevel: config.log.level,
    idleTimeoutMs,
    credentials: () => certificates.current,
    peer(host) {
      const member = members.get(host);
      if (member === undefined || member.removed) return null;
      return { address: member.storageAddress, ...oldestAccepted(member) };
    },
  });
}

/** Rejects unless the host can listen on at least one of its two networks. */
export async function listenOnNetworks(
  config: HostConfig,
  members: Members,
  storageNetwork: TlsTransport,
  haNetwork: TlsTransport,
): Promise<void> {
  // A host is still useful with one network down, so an address that it had before may be missing. A missing address
  // that it never had is a configuration error.
  const own = members.get(config.name);
  const bound = [
    await storageNetwork.listen({ waitForAddress: own?.storageAddress === config.storage.address }),
    await haNetwork.listen({ waitForAddress: own?.haAddress === config.ha.address }),
  ];
  // A clone of the host on another machine would impersonate it, and take over the locks of its running VMs.
  if (bound.every((address) => address === null)) {
    const both = `${config.storage.address} and ${config.ha.address}`;
    throw new HoldfastError(
      'bad-request',
      `This machine has neither address of ${config.name}, or cannot resolve their names: ${both}`,
    );
  }
}
