// Two guest drivers whose migration streams go over real TLS on loopback, and the steps of a migration between them.

import { epoch, type HostId, hostId } from '../../src/model/ids.ts';
import type { Member } from '../../src/platform/net/members.ts';
import { TlsMigrationStreams } from '../../src/platform/net/migration-streams.ts';
import { TlsTransport } from '../../src/platform/net/tls-transport.ts';
import { createRandom } from '../../src/platform/random.ts';
import { cleanUp, credentialsOf } from '../machine/platform/fixture.ts';
import { tempFolder } from '../machine/qemu/support.ts';
import { clock, events, farMs, log } from './guests.ts';

export async function streamHost(text: string, members: Map<HostId, Member>) {
  const name = hostId(text);
  const credentials = await credentialsOf(name);
  const streams = new TlsMigrationStreams({
    credentials,
    log,
    memberOf: (one) => members.get(one),
  });
  const transport = new TlsTransport({
    self: name,
    network: 'storage',
    address: '127.0.0.1:0',
    credentials,
    clock,
    log,
    random: createRandom(),
    memberOf: (host) => members.get(host),
    onMigrationStream: (host, socket) => streams.accept(host, socket),
    onMigrationChannel: (token, socket) => streams.channels.accept(token, socket),
  });
  const storageAddress = await transport.listen();
  transport.start({ up() {}, down() {}, frame() {} });
  cleanUp(() => transport.stop());
  members.set(name, { name, kind: 'full', storageAddress, haAddress: '', issuer: false });
  return { name, streams, transport };
}

/** `open` makes a driver from its options. `restart` returns the guests that a new daemon finds. */
export async function twoHosts(open) {
  const members = new Map();
  const host = async (text: string) => {
    const { name, streams, transport } = await streamHost(text, members);
    const runDir = tempFolder();
    const options = { host: name, runDir, streams };
    const restart = async () => (await open(options)).recover();
    return { name, runDir, transport, restart, driver: await open(options) };
  };
  return Promise.all([host('host-1'), host('host-2')]);
}

/** Starts the target's guest and the transfer. QEMU uses multifd whatever the limits. */
export async function beginMigration(guest, from, to, launch, limits = {}) {
  const request = { source: from.name, machine: await guest.machineState({}) };
  const arrived = await to.driver.startIncoming({ ...launch, epoch: guest.epoch }, request);
  const { incoming } = arrived;
  const outgoing = await guest.migrate({ target: to.name, endpoint: incoming.endpoint, ...limits });
  const transfer = async () => {
    await outgoing.converged();
    await outgoing.finish();
    await incoming.received();
  };
  return { arrived, incoming, outgoing, transfer };
}

/** A whole migration; returns the guest on the target and its events. */
export async function migrate(guest, from, to, launch) {
  const { arrived, incoming, transfer } = await beginMigration(guest, from, to, launch);
  const seen = events(arrived);
  await transfer();
  await guest.pause();
  await incoming.activate(epoch(guest.epoch + 1), clock.now() + farMs);
  await guest.kill();
  return { guest: arrived, seen };
}
