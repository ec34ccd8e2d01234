// Hosts that have only what a rotation of the CA needs: their real files, and one network with real TLS.

import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { HostCredentials } from '../../../src/daemon/ca/host-credentials.ts';
import { RotationStore } from '../../../src/daemon/ca/rotation-store.ts';
import { CaRotation } from '../../../src/host/ca-rotation.ts';
import { type HostId, hostId } from '../../../src/model/ids.ts';
import { createPeer } from '../../../src/peer/peer.ts';
import { TlsTransport } from '../../../src/platform/net/tls-transport.ts';
import { createRandom } from '../../../src/platform/random.ts';
import { Jobs } from '../../../src/ports/jobs.ts';
import {
  authority,
  cleanUp,
  clock,
  credentialsOf,
  quietLog,
  temporaryFolder,
  until,
} from './fixture.ts';

/** The pauses of a rotation are short, and its deadline never comes. Each pause ends after a poll for I/O: a host that
 * has switched repeats a timer, and on a slow machine those of two hosts would be due for ever and starve the sockets. */
const hurried = {
  now: () => 0,
  after(ms: number, then: () => void) {
    let immediate: NodeJS.Immediate | undefined;
    const timer = clock.after(ms / 20, () => (immediate = setImmediate(then)));
    return {
      cancel() {
        timer.cancel();
        clearImmediate(immediate);
      },
    };
  },
};

export type CaHost = Awaited<ReturnType<Awaited<ReturnType<typeof caHosts>>['boot']>>;

/** h1, h2 and h3, of which h1 has the CA key. */
export async function caHosts() {
  const folder = await temporaryFolder();
  const old = await authority();
  const entries = new Map(['h1', 'h2', 'h3'].map((name) => [name, { name, generation: 1 }]));
  const members = { get: (name) => entries.get(name), list: () => [...entries.values()] };
  const running = new Map<HostId, { address: string; transport; peer; stop(): Promise<void> }>();
  const state = { isUpdating: false, afterwards: 0, failure: '' };

  async function create(name: string, dir = name): Promise<void> {
    mkdirSync(join(folder, dir, 'data'), { recursive: true });
    const { ca, certificate, key } = await credentialsOf(name);
    const files = { 'ca.crt': ca, 'host.crt': certificate, 'host.key': key };
    for (const [file, text] of Object.entries(files)) writeFileSync(join(folder, dir, file), text);
  }

  /** Ends whatever runs under that name. `dir`: the files of another machine. */
  async function boot(text: string, dir = text) {
    const name = hostId(text);
    await running.get(name)?.stop();
    const path = (file: string) => join(folder, dir, file);
    const [ca, certificate, key, caKey] = ['ca.crt', 'host.crt', 'host.key', 'ca.key'].map(path);
    const tls = { ca, certificate, key, caKey };
    const config = { name, cluster: 'test', dataDir: path('data'), tls };
    const credentials = await HostCredentials.open(config, members);
    const ports = {
      self: name,
      network: 'storage',
      clock,
      random: createRandom(),
      log: quietLog(),
    };
    const listening = { address: '127.0.0.1:0', idleTimeoutMs: 600_000 };
    const transport = new TlsTransport({
      ...ports,
      ...listening,
      credentials: credentials.current,
    });
    credentials.onChange((next) => transport.setCredentials(next));
    const address = (await transport.listen()) as string;
    const peer = createPeer({ ...ports, transport, isHeard: () => true });
    const store = new RotationStore(config, members, credentials);
    const jobs = new Jobs({ clock: hurried, log: ports.log });
    const base = {
      ports,
      clock: hurried,
      jobs,
      log: ports.log,
      emit() {},
    };
    const rotation = new CaRotation(
      { ...base, networks: { peers: [peer] }, options: { name, members } },
      store,
      {
        changed: async () => {},
        presentsOtherCa: (host) => transport.presentsOtherCa(host),
        async switching(isForced, work) {
          if (state.isUpdating && !isForced) throw new Error('An update is running');
          return work();
        },
        afterwards: async () => {
          if (state.failure !== '') throw new Error(state.failure);
          state.afterwards += 1;
        },
      },
    );
    peer.start();
    async function stop() {
      if (running.get(name)?.peer !== peer) return;
      running.delete(name);
      void jobs.stop();
      await peer.stop();
      await until(() => [...running.values()].every((other) => !other.peer.isConnected(name)));
    }
    cleanUp(stop);
    running.set(name, { address, transport, peer, stop });
    for (const [self, one] of running) {
      const others = [...running].filter(([other]) => other > self);
      one.transport.setPeers(new Map(others.map(([other, it]) => [other, it.address])));
    }
    const read = (file: string) => readFileSync(path(file), 'utf8');
    return { name, address, path, read, credentials, store, rotation, peer, stop };
  }

  for (const name of entries.keys()) await create(name);
  writeFileSync(join(folder, 'h1', 'ca.key'), old.key);
  const [h1, h2, h3] = [await boot('h1'), await boot('h2'), await boot('h3')];
  await connected(h1, h2, h3);
  return { h1, h2, h3, old, entries, state, create, boot };
}

export function connected(...hosts: { name: HostId; peer }[]): Promise<void> {
  return until(() => hosts.every(({ peer }) => hosts.every(({ name }) => peer.isConnected(name))));
}

export async function enrol(signer: CaHost, ...hosts: CaHost[]): Promise<void> {
  for (const { name, rotation } of hosts) {
    const signed = await signer.rotation.sign(name, await rotation.request());
    await rotation.accept(signed, signer.store.target.fingerprint);
  }
}
