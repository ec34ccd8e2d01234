// Real power cuts: the hosts are on ext4, XFS and Btrfs, which lose all that was not synced. The disks are made by release
// 0.5.0, so the first cuts hit the conversion. CUTS and SEED come from the environment.

import { mkdtempSync, readdirSync, readFileSync, rmSync, watch } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, expect, it } from 'vitest';
import { upgradeData } from '../../../src/daemon/migrations/upgrade-data.ts';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import { until, withProcessGuests } from '../../e2e/support/real-cluster.ts';
import { buildRelease, currentProgram, MixedCluster } from '../../e2e/support/releases.ts';
import { SeededRandom } from '../../support/seeded-random.ts';
import { buildProgramWith } from '../../virtual/simulator/planted-bug-search.ts';
import { unsyncedData, unsyncedRings } from '../../virtual/simulator/planted-replica-bugs.ts';
import { Drive } from './support/drives.ts';
import { blocks, Ledger } from './support/ledger.ts';
import { serveWithin, shareWithGuest } from './support/served-disk.ts';

/** Fewer than ten cuts would hit neither a conversion nor a resync. */
const cuts = Math.max(10, Number(process.env['CUTS'] ?? 100));
const layerCuts = 10;
const ringCuts = 20;
const seed = Number(process.env['SEED'] ?? Math.floor(Math.random() * 1e6));
const hosts = ['host-1', 'host-2', 'host-3'];
const types = ['ext4', 'xfs', 'btrfs'] as const;
const sizeBytes = blocks * 4096;
const idleVms = Array.from({ length: 12 }, (_, at) => `idle-${at}`);
const settings = (lease: string) => `timings:
  heartbeatInterval: 300ms
  leaseDuration: ${lease}
  bitmapClear: 300ms
  resyncRetry: 300ms
  repairInterval: 500ms
capacity:
  overcommitRatio: 1000
`;

let cluster: MixedCluster;
const drives = new Map<string, Drive>();

afterEach(async () => {
  for (const host of hosts) cluster.cutPower(host);
  for (const drive of drives.values()) await until('a drive is unmounted', () => drive.unmount());
  await cluster.end();
});

async function start(program: string, edit = withProcessGuests, lease = '3s'): Promise<void> {
  cluster = new MixedCluster();
  for (const [at, host] of hosts.entries())
    drives.set(host, new Drive(join(cluster.folder, host), types[at] as 'xfs'));
  await cluster.using(program, () => cluster.start(3, (config) => edit(config) + settings(lease)));
}

const create = (name: string, replicas = 2, diskBytes = sizeBytes) =>
  cluster.api('host-1').call('POST /v1/vms', {
    body: {
      name,
      memoryBytes: 16 * 2 ** 20,
      disks: [{ sizeBytes: diskBytes, policy: { failuresToTolerate: 1, replicas, stripes: 1 } }],
    },
  });
const open = (host: string, vm: string, limitMs = 180_000) =>
  serveWithin(limitMs, cluster, host, { vm, disk: 'disk0' });

async function cutPower(victims: readonly string[]): Promise<void> {
  for (const host of victims) cluster.daemons.get(host)?.kill('SIGSTOP');
  for (const host of victims) drives.get(host)?.cutPower();
  for (const host of victims) cluster.cutPower(host);
  for (const host of victims) {
    await until(`${host} is unmounted`, () => drives.get(host)?.unmount() === true);
    drives.get(host)?.mount();
  }
}

const boot = (victims: readonly string[]) => Promise.all(victims.map((host) => cluster.boot(host)));
const logs = () => hosts.map((host) => readFileSync(cluster.log(host), 'utf8')).join('');
const damageReports = () =>
  logs().match(/.*"storage\.(replicaDamaged|diverged|unreadable|damaged)".*/g);
const count = (text: string) => logs().split(text).length - 1;

/** Resolves when a host begins to write a new `.head` file, or after so long. */
async function conversionBegins(limitMs: number): Promise<boolean> {
  const stop = new AbortController();
  const seen = new Promise<boolean>((resolve) => {
    for (const host of hosts) {
      const folder = join(cluster.folder, host, 'data/store/components');
      watch(
        folder,
        { signal: stop.signal },
        (_, name) => name?.endsWith('.draft') && resolve(true),
      );
    }
  });
  return Promise.race([seen, sleep(limitMs, false, { ref: false })]).finally(() => stop.abort());
}

/** Writes until `moment`, cuts the power of all hosts, and boots them. */
async function round(
  ledger: Ledger,
  random: SeededRandom,
  moment: () => Promise<unknown>,
  { range = blocks, streamChance = 0, beforeBoot = async () => {} } = {},
) {
  const served = await open(random.pick(hosts.slice(1)), 'db');
  const wrong = await ledger.check(served.client, range);
  const load = (async () => {
    for (;;) {
      if (random.chance(streamChance)) await ledger.stream(served.client, random);
      await ledger.batch(served.client, random, range);
    }
  })().catch(() => undefined);
  await moment();
  await cutPower(hosts);
  await Promise.all([load, served.end()]);
  await beforeBoot();
  await boot(hosts);
  return wrong;
}

it(`loses no flushed block in ${cuts} power cuts`, { timeout: 0 }, async () => {
  console.log(`seed ${seed}`);
  const random = new SeededRandom(seed);
  await start(await buildRelease('a2c23b60'));
  await create('db', 3);
  const idle = new Map(idleVms.map((vm) => [vm, new Ledger()]));
  for (const [vm, ledger] of idle) {
    await create(vm);
    const served = await open('host-1', vm);
    while (ledger.flushes < 3) await ledger.batch(served.client, random, 256);
    await served.end();
  }
  for (const host of hosts) {
    await cluster.stopDaemon(host);
    await upgradeData(join(cluster.folder, host, 'config.yaml'));
  }
  await boot(hosts);

  const ledger = new Ledger();
  const hit = { conversion: 0, resync: 0 };
  let isConverting = true;
  const moments = {
    load: () => sleep(200 + random.below(1500)),
    async conversion() {
      isConverting = await conversionBegins(40_000);
      if (isConverting) hit.conversion += 1;
      await sleep(random.below(random.pick([1, 30])));
    },
    async resync() {
      await cutPower(['host-1']);
      const [flushes, resyncs] = [ledger.flushes, count('"storage.resync"')];
      // A writer whose lease has ended writes no more.
      const within = (ms: number, holds: () => boolean) => {
        const untilMs = performance.now() + ms;
        return until('the time is over', () => holds() || performance.now() > untilMs);
      };
      await within(15_000, () => ledger.flushes > flushes + 50);
      await boot(['host-1']);
      await within(15_000, () => count('"storage.resync"') > resyncs);
      if (count('"storage.resync"') > resyncs) hit.resync += 1;
      await sleep(random.below(300));
    },
  };
  for (let cut = 1; cut <= cuts; cut += 1) {
    const kind =
      isConverting && cut <= cuts / 10 ? 'conversion' : cut % 8 === 0 ? 'resync' : 'load';
    expect(
      await round(ledger, random, moments[kind], { streamChance: 0.05 }),
      `before cut ${cut}`,
    ).toEqual([]);
    if (cut % 10 === 0) console.log(`${cut} cuts, ${ledger.flushes} flushes`);
  }
  for (const [vm, one] of [['db', ledger] as const, ...idle]) {
    const served = await open('host-2', vm);
    expect(await one.check(served.client), vm).toEqual([]);
    await served.end();
  }
  console.log(`${JSON.stringify(hit)}; ${ledger.lostUnflushed} unflushed blocks were lost`);
  expect(damageReports()).toBeNull();
  expect(Math.min(hit.conversion, hit.resync, ledger.lostUnflushed)).toBeGreaterThan(0);
});

it('loses no flushed block in the holes of a large disk, also on a full drive', {
  timeout: 1_800_000,
}, async () => {
  const random = new SeededRandom(seed);
  await start(currentProgram);
  await create('db', 3, 2 * 2 ** 40);
  const ledgers: Ledger[] = [];
  for (const [cut, full] of [null, null, null, ...drives.values()].entries()) {
    // Each MiB lies in a page of the summary that has been blank so far.
    const ledger = new Ledger((index) => (index * 128 + cut * 16) * 2 ** 30);
    ledgers.push(ledger);
    const moment = async () => {
      await until('the client has flushed', () => ledger.flushes > 0);
      full?.fillUntilNextMount();
      await sleep(random.below(full === null ? 500 : 3000));
    };
    expect(await round(ledger, random, moment), `seed ${seed}`).toEqual([]);
  }
  for (const host of hosts) {
    const served = await open(host, 'db');
    for (const one of ledgers) expect(await one.check(served.client), `seed ${seed}`).toEqual([]);
    await served.end();
  }
  expect(damageReports(), `seed ${seed}`).toBeNull();
});

const hasRing = (host: string) =>
  readdirSync(join(cluster.folder, host, 'data/store/components')).some((name) =>
    name.endsWith('.ring'),
  );

/** Scatters writes over holes until all replicas use their rings, and cuts the power. Returns the ledger of that round. */
async function roundWithRings(
  cut: number,
  random: SeededRandom,
  beforeBoot?: () => Promise<void>,
): Promise<Ledger> {
  const ledger = new Ledger((index) => (index * 64 + cut) * 2 ** 20);
  const moment = async () => {
    await until('all replicas have rings', () => hosts.every(hasRing));
    const flushes = ledger.flushes + 3 + random.below(40);
    await until('the client has flushed', () => ledger.flushes >= flushes);
  };
  expect(await round(ledger, random, moment, { beforeBoot }), `seed ${seed}, cut ${cut}`).toEqual(
    [],
  );
  return ledger;
}

it(`loses no flushed block of a ring in ${ringCuts} power cuts, also during its replay`, {
  timeout: 0,
}, async () => {
  const random = new SeededRandom(seed);
  await start(currentProgram);
  await create('db', 3, 2 ** 30);
  const ledgers: Ledger[] = [];
  let inReplay = 0;
  /** Boots a host, and stops its daemon at its first write to a data file, which is that of the replay. */
  const cutReplay = async () => {
    const [victim, stop] = [random.pick(hosts), new AbortController()];
    const replaying = new Promise((resolve) =>
      watch(join(cluster.folder, victim, 'data/store/components'), stop, (_, name) => {
        if (name?.endsWith('.data')) resolve(cluster.daemons.get(victim)?.kill('SIGSTOP'));
      }),
    );
    await boot(hosts.filter((host) => host !== victim));
    void cluster.boot(victim).catch(() => undefined);
    const opening = open(victim, 'db', 20_000).catch(() => null);
    await Promise.race([replaying, opening]).finally(() => stop.abort());
    await cutPower(hosts);
    if (hasRing(victim)) inReplay += 1;
    void opening.then((served) => served?.end());
  };
  for (let cut = 0; cut < ringCuts; cut += 1) {
    const isTwice = cut % 3 === 1;
    ledgers.push(await roundWithRings(cut, random, isTwice ? cutReplay : undefined));
    if (isTwice) cut += 1;
  }
  for (const host of hosts) {
    const served = await open(host, 'db');
    for (const one of ledgers) expect(await one.check(served.client), `seed ${seed}`).toEqual([]);
    await served.end();
  }
  const lost = ledgers.reduce((sum, one) => sum + one.lostUnflushed, 0);
  console.log(`${inReplay} cuts during a replay; ${lost} unflushed blocks were lost`);
  expect(damageReports(), `seed ${seed}`).toBeNull();
  expect(Math.min(inReplay, lost)).toBeGreaterThan(0);
});

it('loses flushed blocks if rings are not synced', { timeout: 1_800_000 }, async ({
  onTestFinished,
}) => {
  const folder = mkdtempSync(join(tmpdir(), 'hf-planted-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const program = await buildProgramWith(unsyncedRings, folder);
  await start(program);
  cluster.program = program;
  await create('db', 3, 2 ** 30);
  const ledger = await roundWithRings(0, new SeededRandom(seed));
  const found = await open('host-2', 'db', 30_000).then(
    ({ client }) => ledger.check(client),
    (error: Error) => [error.message],
  );
  expect(found[0]).toMatch(/^block|is damaged/);
});

/** Only the driver for QEMU has snapshots. */
const withQemu = (config: string) => config;

async function createFilled(ledger: Ledger, range: number): Promise<void> {
  await create('db', 3, range * 4096);
  const base = await open('host-1', 'db');
  await ledger.fill(base.client, range);
  await base.end();
}

const vmNow = (host = 'host-1') => cluster.api(host).vm('db');
const layersOf = ({ spec }: VmReply) =>
  spec.disks.flatMap((disk) => ('media' in disk && disk.media === 'layer' ? disk : []));

/** A guest finds nothing to boot, and the test writes through its export. So the store switches and merges under that load. */
class OverlayRounds {
  readonly ledger = new Ledger();
  readonly range = 2 * blocks;
  /** The states other than `ready` that were in the record just before a cut. */
  readonly unsettled: string[] = [];
  readonly #random = new SeededRandom(seed);
  /** By name, also of the snapshots whose creation or removal was cut. */
  readonly #snapshots = new Map<string, Ledger>();
  /** The snapshots that were ready, and whose removal nobody has asked for. */
  readonly #promised = new Set<string>();
  #host = '';

  /** Checks the disk and its snapshots, takes one more, and cuts the power after `moment`. Without that it only checks. */
  async run(label: string, moment?: () => Promise<unknown>): Promise<void> {
    const [ledger, random, range] = [this.ledger, this.#random.stream(label), this.range];
    const { client } = await this.#attach();
    expect(await ledger.check(client, range), label).toEqual([]);
    const load = (async () => {
      for (;;) {
        if (random.chance(0.05)) await ledger.stream(client, random);
        if (random.chance(0.3)) await ledger.discard(client, random, range);
        await ledger.batch(client, random, range);
      }
    })().catch(() => undefined);
    await this.#settled();
    await this.#checkSnapshots(label);
    if (moment === undefined) return client.close();
    const name = await this.#beginSnapshot();
    await this.#settled(name);
    ledger.endSnapshot();
    this.#promised.add(name);
    await this.writes();
    await moment();
    const { snapshots = [] } = (await vmNow(this.#host)).spec;
    await cutPower(hosts);
    this.unsettled.push(...snapshots.map(({ state }) => state).filter((it) => it !== 'ready'));
    await load;
    ledger.endSnapshot();
    await boot(hosts);
  }

  writes(): Promise<void> {
    const flushes = this.ledger.flushes + 10 + this.#random.below(15);
    return until('the client has flushed', () => this.ledger.flushes >= flushes);
  }

  /** The switch follows the commit of the overlay. */
  async switches(): Promise<void> {
    const layers = layersOf(await vmNow(this.#host)).length;
    await this.#beginSnapshot();
    while (layersOf(await vmNow(this.#host)).length === layers) await sleep(1);
    await sleep(this.#random.below(this.#random.pick([30, 150])));
  }

  async merges(index: number): Promise<void> {
    const api = cluster.api(this.#host);
    const snapshot = [...this.#promised].at(index) as string;
    this.#promised.delete(snapshot);
    let task = await api.call('DELETE /v1/vms/:vm/snapshots/:snapshot', { vm: 'db', snapshot });
    // The first report of progress comes after 100 ms, when a small merge has copied most.
    const isLate = this.#random.chance(0.5);
    while (isLate && task.endedAt === null && !task.progress.percent) task = await api.task(task);
    expect(task.error).toBeNull();
    await sleep(this.#random.below(isLate ? 50 : 150));
  }

  async #attach() {
    await until('the guest runs', async () => (await vmNow()).power === 'running');
    const { id, host } = await vmNow();
    this.#host = host as string;
    return shareWithGuest(cluster, this.#host, id, 'disk0');
  }

  async #beginSnapshot(): Promise<string> {
    const name = `s${this.#snapshots.size}`;
    this.#snapshots.set(name, this.ledger.beginSnapshot());
    await cluster.api(this.#host).call('POST /v1/vms/:vm/snapshots', { vm: 'db', body: { name } });
    return name;
  }

  #settled(wanted?: string): Promise<void> {
    return until('all snapshots are ready', async () => {
      const { snapshots = [] } = (await vmNow(this.#host)).spec;
      const isThere = wanted === undefined || snapshots.some(({ name }) => name === wanted);
      return isThere && snapshots.every(({ state }) => state === 'ready');
    });
  }

  async #checkSnapshots(label: string): Promise<void> {
    const vm = await vmNow(this.#host);
    const names = (vm.spec.snapshots ?? []).map(({ name }) => name);
    expect(names, label).toEqual(expect.arrayContaining([...this.#promised]));
    expect(layersOf(vm), label).toMatchObject(names.map(() => ({ overlay: true })));
    this.#promised.clear();
    for (const snapshot of names) {
      this.#promised.add(snapshot);
      const served = await serveWithin(60_000, cluster, this.#host, {
        vm: 'db',
        disk: 'disk0',
        snapshot,
      });
      const wrong = await this.#snapshots.get(snapshot)?.check(served.client, this.range, true);
      expect(wrong, `${label}, snapshot ${snapshot}`).toEqual([]);
      await served.end();
    }
  }
}

it(`keeps flushed blocks and snapshots with overlays in ${layerCuts} power cuts`, {
  timeout: 0,
}, async () => {
  const rounds = new OverlayRounds();
  // The guest must outlast the pauses of a busy machine.
  await start(currentProgram, withQemu, '8s');
  await createFilled(rounds.ledger, rounds.range);
  await cluster.ask('host-1', 'vm', 'start', 'db');
  const moments = [
    () => rounds.switches(),
    () => rounds.merges(-1),
    () => rounds.writes(),
    () => rounds.merges(0),
  ];
  for (let cut = 0; cut < layerCuts; cut += 1)
    await rounds.run(`seed ${seed}, before cut ${cut}`, moments[cut % moments.length]);
  await rounds.run(`seed ${seed}, at the end`);
  const { flushes, lostUnflushed } = rounds.ledger;
  console.log(`${flushes} flushes; ${lostUnflushed} unflushed blocks were lost`);
  console.log(`The cuts have left snapshots ${rounds.unsettled.join(', ')}`);
  expect(damageReports(), `seed ${seed}`).toBeNull();
});

// A table that reached the drive before its data would hide the block below with zeros. A cluster that a table names, but
// whose refcount is lost, would be used twice in the next round.
it(`loses no flushed block under qcow2 layers in ${layerCuts} power cuts`, {
  timeout: 0,
}, async () => {
  const [ledger, random] = [new Ledger(), new SeededRandom(seed)];
  // A cluster gets qcow2 layers until its upgrade from that release is finished.
  await start(await buildRelease('fb666b244', true), withQemu);
  for (const host of hosts) await cluster.stopDaemon(host);
  await boot(hosts);
  // So large that a layer still gets new clusters at each cut.
  const range = 8 * blocks;
  await createFilled(ledger, range);
  for (let cut = 0; cut < layerCuts; cut += 1) {
    if (cut % 2 === 0) {
      await (await open('host-1', 'db')).end();
      await cluster.ask('host-1', 'snapshot', 'create', 'db', `before-cut-${cut}`);
    }
    const flushes = ledger.flushes + 3 + random.below(15);
    const moment = () => until('the client has flushed', () => ledger.flushes >= flushes);
    expect(await round(ledger, random, moment, { range }), `seed ${seed}, cut ${cut}`).toEqual([]);
  }
  const served = await open('host-1', 'db');
  expect(await ledger.check(served.client, range), `seed ${seed}`).toEqual([]);
  await served.end();
  expect(layersOf(await vmNow()).filter((one) => !('overlay' in one))).toHaveLength(layerCuts / 2);
  console.log(`${ledger.flushes} flushes; ${ledger.lostUnflushed} unflushed blocks were lost`);
  expect(damageReports(), `seed ${seed}`).toBeNull();
});

it('loses flushed blocks if data files are not synced', { timeout: 1_800_000 }, async ({
  onTestFinished,
}) => {
  const folder = mkdtempSync(join(tmpdir(), 'hf-planted-'));
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  const program = await buildProgramWith(unsyncedData, folder);
  await start(program);
  cluster.program = program;
  await create('db', 3);
  const [ledger, random] = [new Ledger(), new SeededRandom(seed)];
  const moment = () => until('the client has flushed', () => ledger.flushes > 20);
  expect(await round(ledger, random, moment)).toEqual([]);
  const found = await open('host-2', 'db', 30_000).then(
    ({ client }) => ledger.check(client),
    (error: Error) => [error.message],
  );
  expect(found[0]).toMatch(/^block|is damaged/);
});
