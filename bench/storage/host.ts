// One host's object store in a process of its own, for the metadata parts: with TLS, files and the
// journal, but without HA and guests. The benchmark asks over the process's channel. The
// SETs are made in here, as HA makes them: it lives in the same process as the store.

import { writeFileSync } from 'node:fs';
import { Session } from 'node:inspector/promises';
import path from 'node:path';
import type { HostId, VmId } from '../../src/model/ids.ts';
import { timings } from '../../src/model/limits.ts';
import type { VmSpec } from '../../src/model/vm/vm.ts';
import { createPeer } from '../../src/peer/peer.ts';
import { createClock } from '../../src/platform/clock.ts';
import { openLocalDisk } from '../../src/platform/disk/disk.ts';
import { createLog } from '../../src/platform/log.ts';
import type { TlsCredentials } from '../../src/platform/net/identity.ts';
import { createStreams } from '../../src/platform/net/streams.ts';
import { TlsTransport } from '../../src/platform/net/tls-transport.ts';
import { createRandom } from '../../src/platform/random.ts';
import type { Clock } from '../../src/ports/clock.ts';
import { noProbe } from '../../src/ports/probe.ts';
import type { Transport } from '../../src/ports/transport.ts';
import { createStore } from '../../src/storage/store.ts';
import { Samples } from '../harness/statistics.ts';

let longestTurnMs = 0;

function timed<Args extends unknown[]>(callback: (...args: Args) => void) {
  return (...args: Args) => {
    const began = performance.now();
    callback(...args);
    longestTurnMs = Math.max(longestTurnMs, performance.now() - began);
  };
}

let store: Awaited<ReturnType<typeof createStore>>;
type Entries = { record: { id: string; vm: string; name: string } }[];
const session = new Session();

export type Commands = typeof commands;
const commands = {
  async begin(
    name: HostId,
    folder: string,
    addresses: Map<HostId, string>,
    credentials: TlsCredentials,
  ) {
    const system = createClock();
    const clock: Clock = {
      ...system,
      after: (delayMs, callback) => system.after(delayMs, timed(callback)),
      defer: (callback) => system.defer(timed(callback)),
    };
    const random = createRandom();
    const log = createLog({ host: name, level: 'info', file: null });
    const network = { self: name, network: 'storage', address: addresses.get(name) ?? '' } as const;
    const tls = new TlsTransport({ ...network, credentials, clock, random, log });
    await tls.listen();
    const start = tls.start.bind(tls);
    const transport: Transport = tls;
    transport.start = (events) => start({ ...events, frame: timed(events.frame) });
    const peer = createPeer({ self: name, network: 'storage', transport, clock, log });
    store = await createStore({
      peer,
      clock,
      random,
      log,
      probe: noProbe,
      disk: await openLocalDisk(path.join(folder, 'store')),
      streams: createStreams(),
      timings,
      members: () => [...addresses.keys()].map((host) => ({ host, kind: 'full' })),
      socketPath: (vm, disk) => path.join(folder, `${vm}.${disk}`),
      capacityBytes: null,
      cluster: 'bench',
      isRemoved: () => false,
      onRollback: () => {},
      emit: () => {},
    });
    store.onLease({
      extended() {},
      lapsed: (_, stoodStill) => stoodStill(),
      regained() {},
      lost() {},
    });
    peer.start();
    tls.setPeers(new Map([...addresses].filter(([host]) => host !== name)));
    store.start();
    store.startBackgroundWork();
  },
  reachable: () => store.hosts().filter((one) => one.reachable && one.store === 'ok').length,
  async create(names: string[], disks: VmSpec['disks']) {
    const vms: VmId[] = [];
    const rest = names.entries();
    const worker = async () => {
      for (const [index, name] of rest) {
        vms[index] = await store.createVm({
          name,
          cpus: 1,
          memoryBytes: 2 ** 30,
          boot: 'disk',
          disks,
          protected: true,
          priority: 'medium',
        });
      }
    };
    await Promise.all(Array.from({ length: 32 }, worker));
    return vms;
  },
  async set(vms: VmId[], inFlight: number, ms: number, value: string) {
    const samples = new Samples();
    const began = performance.now();
    const until = began + ms;
    const worker = async (first: number) => {
      for (let index = first, turn = 0; performance.now() < until; index += inFlight, turn += 1) {
        const asked = performance.now();
        await store.setMetadata(vms[index % vms.length] as VmId, 'ha', 'protection', {
          turn,
          value,
        });
        samples.add(performance.now() - asked);
      }
    };
    await Promise.all(Array.from({ length: inFlight }, (_, index) => worker(index)));
    return samples.figures(performance.now() - began);
  },
  entries: (vms: VmId[]) => vms.flatMap((vm) => store.exportEntries(vm) as Entries),
  /** Fills the directory, as messages of other hosts do: copies of the template VM. */
  async learn(template: Entries, from: number, to: number) {
    for (let index = from; index < to; index += 500) {
      const entries = [];
      for (let copy = index; copy < Math.min(to, index + 500); copy += 1) {
        entries.push(...cloned(template, copy));
      }
      store.importEntries(entries);
      await new Promise((resolve) => setImmediate(resolve));
    }
  },
  accessible: () => store.getMetadata('ha', 'protection').values.length,
  async get(repetitions: number, expect: number) {
    const samples = new Samples();
    let elapsedMs = 0;
    let broken = 0;
    while (samples.count < repetitions) {
      const asked = performance.now();
      const { length: size } = store.getMetadata('ha', 'protection').values;
      const tookMs = performance.now() - asked;
      if (size === expect) {
        samples.add(tookMs);
        elapsedMs += tookMs;
      } else {
        // On a machine that is too busy for heartbeats a host goes out of reach, even within a GET.
        broken += 1;
        if (broken === 20) throw new Error(`GET of ${size} VMs instead of ${expect}`);
      }
      // Heartbeats must get their turn.
      await new Promise((resolve) => setTimeout(resolve, size === expect ? 0 : 1000));
    }
    return samples.figures(elapsedMs);
  },
  /** Since the last call. */
  longestTurnMs() {
    const ms = longestTurnMs;
    longestTurnMs = 0;
    return ms;
  },
  async startProfile() {
    session.connect();
    await session.post('Profiler.enable');
    await session.post('Profiler.setSamplingInterval', { interval: 200 });
    await session.post('Profiler.start');
  },
  async saveProfile(file: string) {
    const { profile } = await session.post('Profiler.stop');
    session.disconnect();
    writeFileSync(file, JSON.stringify(profile));
  },
};

/** The records of a VM under other names. */
function cloned(template: Entries, copy: number): Entries {
  const text = JSON.stringify(template);
  const names = template.flatMap(({ record }) => [record.id, record.vm]);
  const name = template[0]?.record.name;
  let changed = text.replaceAll(`"${name}"`, `"${name}-${copy}"`);
  for (const id of new Set(names)) changed = changed.replaceAll(id, `${id}${copy}`);
  return JSON.parse(changed);
}

process.on('message', ({ command, args }: { command: keyof Commands; args: unknown[] }) => {
  Promise.resolve(Reflect.apply(commands[command], null, args)).then(
    (answer) => process.send?.({ answer }),
    (error) => {
      console.error(String(error));
      process.exit(1);
    },
  );
});
// The benchmark is gone, and nobody else wants this process.
process.once('disconnect', () => process.exit());
