// The storages of a fake manager: the real ones, of one host whose Ceph accepts every key.

import type { HostInfo } from '../../../src/manager/api.ts';
import { NamedStorages } from '../../../src/manager/ceph/storage-admin.ts';
import { hostId } from '../../../src/model/ids.ts';
import type { Peer } from '../../../src/peer/peer.ts';
import { createClock } from '../../../src/platform/clock.ts';
import type { ImageProvider } from '../../../src/ports/disk-provider.ts';
import { memorySettings } from '../../support/memory-settings.ts';

const capabilities = {
  storages: { fast: { problem: null } },
} as unknown as HostInfo['capabilities'];

export function loneStorages(hosts: () => readonly HostInfo[]): NamedStorages {
  const settings = memorySettings();
  const peer = { self: hostId('host-1'), serve() {} } as unknown as Peer;
  const provider = {
    check: async () => ({ fsid: '00000000-0000-4000-8000-00000000cef0', denied: [] }),
    usage: async () => ({ storedBytes: 2 ** 30, availableBytes: 2 ** 40 }),
    close: async () => {},
  } as unknown as ImageProvider;
  return new NamedStorages({
    settings,
    peer,
    peers: [peer],
    clock: createClock(),
    hosts: () => hosts().map((host) => ({ ...host, capabilities })),
    ceph: { connect: () => provider },
    guests: { capabilities: () => ({ hasRbdDriver: true }) },
    isWitness: (host) => host !== peer.self,
    runner: {
      storages: {
        provider: () => provider,
        defaultStorage: () => settings.get('defaultStorage')?.name ?? null,
      },
    },
    storage: { vms: () => [], caughtUp: async () => {} },
    upgrade: { require() {} },
    emit() {},
  });
}
