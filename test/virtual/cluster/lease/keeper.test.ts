// What a keeper holds, what it leaves alone, and what users see meanwhile. The scenarios in `scenarios/daemons/` have the plain
// faults of a daemon.

import { expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { Cluster, type ClusterOptions, MiB } from '../../../support/cluster.ts';

async function withWeb(
  options: Partial<ClusterOptions> = {},
  rules: { readonly isolationResponse?: 'kill' } = {},
) {
  const cluster = await Cluster.started({
    hosts: 3,
    keepers: true,
    writeIntervalMs: 2000,
    ...options,
  });
  await cluster.runWeb({ disks: [{ sizeBytes: MiB }], ...rules });
  const [home, other] = [cluster.machine('host-1'), cluster.machine('host-2')];
  const restartsWithin = (ms: number) => cluster.until(() => cluster.boots('web') === 2, ms);
  const goesOn = async () => {
    const before = cluster.writes('web');
    await cluster.until(() => cluster.writes('web') > before + 1, 15_000);
    expect([cluster.running('web'), cluster.boots('web')]).toEqual([['host-1'], 1]);
  };
  const setGrace = (ms: number) => cluster.wait(other.manager.ha.setGrace(ms));
  return { cluster, home, other, restartsWithin, goesOn, setGrace };
}

it('says what the VM waits for, and reports no failure of the VM', async () => {
  const { cluster, home, other, goesOn } = await withWeb();
  home.killDaemon();
  await cluster.run(19_000);
  const why = await cluster.wait(other.manager.why.vm('web'));
  expect(why).toMatchObject({ state: 'waiting', reason: 'daemon-silent' });
  expect(why.findings[0]?.next).toMatch(/the grace ends in 30 s, and HA restarts the VM/);
  await expect(other.startVm('web')).rejects.toMatchObject({ code: 'lock-held' });
  await home.boot();
  await goesOn();
  const types = cluster.machines.flatMap((one) => one.manager.events().map(({ type }) => type));
  expect(types.filter((type) => type.startsWith('failover'))).toEqual([]);
});

it('tells a silent daemon from a dead host in the status and in refusals', async () => {
  const { cluster, home, other } = await withWeb({ hosts: 5 });
  const { manager } = cluster.machine('host-5'); // no voter of the VM
  const problem = async () =>
    JSON.stringify((await cluster.wait(manager.health.status())).problems[0]);
  home.killDaemon();
  await cluster.run(8000);
  const silent = 'The daemon of host-1 does not answer, but the host is up';
  expect(await problem()).toContain(silent);
  expect((await cluster.wait(manager.why.host('host-1'))).findings[0]?.text).toContain(silent);
  await expect(other.startVm('web')).rejects.toThrow('s of grace left');
  await expect(cluster.wait(other.manager.stopVm('web', { force: true }))).rejects.toThrow(
    'waits for the daemon of host-1',
  );
  home.crash();
  await cluster.run(4000);
  expect(await problem()).toContain('host-1 is down');
});

it('lists the guests of a grace as paused, with the same time left everywhere', async () => {
  const { cluster, home } = await withWeb({ hosts: 5 });
  const { manager } = cluster.machine('host-5'); // no voter of the VM
  home.killDaemon();
  await cluster.run(19_000);
  const [web] = manager.vms();
  const { grace } = web;
  expect(web).toMatchObject({ power: 'paused', host: 'host-1' });
  expect([web.trouble, Math.round(grace.leftMs / 2000)]).toEqual([undefined, 15]);
  const status = await cluster.wait(manager.health.status());
  expect(status.hosts[0]).toMatchObject({ grace, outage: { vms: [{ fate: 'paused' }] } });
  expect(status.problems).toHaveLength(1);
  expect(status.vms).toMatchObject({ total: 1, running: 0, paused: 1 });
  expect(manager.status().waiting.filter(({ isPaused }) => !isPaused)).toEqual([]);
  const whyHost = await cluster.wait(manager.why.host('host-1'));
  const whyVm = await cluster.wait(manager.why.vm('web'));
  for (const shown of [web.note, status.problems, whyHost.findings, whyVm.findings]) {
    expect(JSON.stringify(shown)).toMatch(/the grace ends in (2[89]|30) s/);
    expect(JSON.stringify(shown)).not.toMatch(/is down|being restarted/i);
  }
  home.crash();
  await cluster.run(3000);
  expect((await cluster.wait(manager.health.status())).hosts[0].grace).toBeUndefined();
  expect(manager.vms()[0].grace).toBeUndefined();
});

it('lists a guest that has exited during the grace as down, and an unprotected one as paused', async () => {
  const { cluster, home, other } = await withWeb();
  for (const name of ['plain', 'gone']) {
    await cluster.makeWeb({ name, disks: [{ sizeBytes: MiB }], protected: false });
    await home.startVm(name);
  }
  await cluster.run(2000);
  home.killDaemon();
  await cluster.run(2000);
  home.guest('gone').exit(false, 'killed');
  await cluster.run(8000);
  const vms = other.manager.vms();
  expect(vms.map(({ name, power, trouble }) => [name, trouble ?? power])).toEqual([
    ['gone', 'down'],
    ['plain', 'paused'],
    ['web', 'paused'],
  ]);
  const { problems, hosts } = await cluster.wait(other.manager.health.status());
  expect(other.manager.status()).toMatchObject({
    vms: { paused: 2 },
    waiting: [{ name: 'web', isPaused: true }],
  });
  expect(hosts[0].outage.vms.map(({ fate }) => fate)).toEqual(['off', 'paused', 'paused']);
  expect(problems.map(({ code }) => code)).toEqual(['host-down']);
});

it.each([
  ['daemon-back', ({ home }) => home.boot()],
  ['expired', ({ cluster }) => cluster.run(40_000)],
  ['turned-off', ({ setGrace }) => setGrace(0)],
  ['keeper-silent', ({ home }) => home.crash()],
])('records a grace that ends with the outcome %s', async (outcome, end) => {
  const site = await withWeb();
  const { cluster, home, other } = site;
  home.killDaemon();
  await cluster.run(10_000);
  await end(site);
  await cluster.run(10_000);
  expect(other.manager.events().filter(({ type }) => type.startsWith('host.grace'))).toMatchObject([
    { type: 'host.graceStarted', details: { host: 'host-1' } },
    { type: 'host.graceEnded', details: { host: 'host-1', outcome } },
  ]);
});

it('gives up no guest while the lease for a planned restart outlasts the grace', async () => {
  const { cluster, home, other, restartsWithin } = await withWeb({ hosts: 5 });
  const { manager } = cluster.machine('host-5'); // no voter of the VM
  await cluster.makeWeb({ name: 'plain', disks: [{ sizeBytes: MiB }], protected: false });
  await home.startVm('plain');
  await cluster.wait(home.manager.prepareRestart(90_000));
  home.killDaemon();
  await cluster.run(70_000);
  expect(home.guest('web').state).toBe('running');
  for (const asked of [manager, other.manager]) {
    const ends = asked.events().filter(({ type }) => type === 'host.graceEnded');
    expect(ends).toMatchObject([{ details: { outcome: 'planned-restart' } }]);
    expect(asked.vms().map(({ power, trouble }) => trouble ?? power)).toEqual([
      'unknown',
      'unknown',
    ]);
  }
  const { problems } = await cluster.wait(manager.health.status());
  expect(problems[0].effects).toEqual([
    '2 VMs may be running under the lease for a planned restart: plain, web.',
  ]);
  await restartsWithin(60_000);
  await cluster.run(2000);
  expect(manager.vms()[0]).toMatchObject({ name: 'plain', trouble: 'down' });
});

it('records a grace for each crash of a daemon, and none for a dead host', async () => {
  const { cluster, home, other, goesOn } = await withWeb();
  for (const _ of [1, 2]) {
    home.killDaemon();
    await cluster.run(8000);
    await home.boot();
    await goesOn();
  }
  await cluster.run(5000);
  home.crash();
  await cluster.run(10_000);
  const told = other.manager.events().filter(({ type }) => type.startsWith('host.grace'));
  expect(told.map(({ details }) => details.outcome ?? 'started')).toEqual([
    'started',
    'daemon-back',
    'started',
    'daemon-back',
  ]);
});

it('does not call a host empty or removable while its guests wait for its daemon', async () => {
  const { cluster, home, other } = await withWeb({ hosts: 4 });
  const { manager } = other;
  home.killDaemon();
  await cluster.run(6000);
  await expect(cluster.wait(manager.removeHost('host-1'))).rejects.toThrow('has intact guests');
  const status = await cluster.wait(manager.maintenance.set('host-1', { on: true }));
  expect(status.vms).toMatchObject([{ name: 'web' }]);
  await home.boot();
  while ((await cluster.wait(manager.maintenance.status('host-1'))).vms.length > 0)
    await cluster.run(100);
  expect(cluster.running('web')).not.toContain('host-1');
  expect(cluster.boots('web')).toBe(1);
});

it('lets a cluster shutdown wait for the guests of a silent daemon', async () => {
  const { cluster, home, other } = await withWeb();
  home.killDaemon();
  await cluster.run(6000);
  let reply = null;
  void other.manager.shutdown.cluster().then((ended) => (reply = ended));
  await cluster.run(10_000);
  expect(reply).toBeNull();
  await home.boot();
  await cluster.until(() => reply !== null, 60_000, 100);
  expect(reply).toMatchObject({ vms: [], unconfirmed: [] });
  expect(cluster.running('web')).toEqual([]);
});

it('holds the lock while a daemon that has woken lists the VM as lapsed', async () => {
  const { cluster, home, goesOn } = await withWeb();
  home.virtual.freezeDaemon();
  await cluster.run(8000);
  // Its heartbeats arrive, but the answers are too slow to give it a lease.
  const { manners } = cluster.world.storageNetwork;
  const usual = { ...manners };
  Object.assign(manners, { minDelayMs: 900, maxDelayMs: 900 });
  home.virtual.thawDaemon();
  await cluster.run(7000);
  Object.assign(manners, usual);
  await goesOn();
});

it('gives no grace to a host whose daemon runs and has lost the storage network', async () => {
  const takenAfterMs = async (graceMs: number) => {
    const { cluster, setGrace, restartsWithin } = await withWeb();
    await setGrace(graceMs);
    await cluster.run(1000);
    const cutAtMs = cluster.now();
    cluster.world.isolate('storage', 'host-1');
    await restartsWithin(20_000);
    return cluster.now() - cutAtMs;
  };
  expect(await takenAfterMs(45_000)).toBeLessThan((await takenAfterMs(0)) + 100);
});

it('gives up a lease that the next daemon cannot regain', async () => {
  const { cluster, home, restartsWithin } = await withWeb();
  home.killDaemon();
  cluster.world.isolate('storage', 'host-1');
  await home.boot();
  await cluster.run(11_000);
  expect(cluster.boots('web')).toBe(1);
  await expect(restartsWithin(4000)).resolves.toBeUndefined();
});

it('stops holding a guest that exits, and then exits itself', async () => {
  const { cluster, home, restartsWithin } = await withWeb();
  home.killDaemon();
  await cluster.run(8000);
  home.guest('web').exit(false, 'killed');
  await restartsWithin(2500);
  expect(home.virtual.keeper?.process).toBeNull();
});

it('holds no lease that the daemon withholds', async () => {
  const { cluster, home, restartsWithin } = await withWeb();
  home.killDaemon();
  await cluster.run(5000);
  // Without a store the next daemon cannot open the guest's disks.
  home.disk.isFailed = true;
  await home.boot();
  await expect(restartsWithin(4500)).resolves.toBeUndefined();
});

it('lets the target of a migration take the lock of a source whose daemon has died', async () => {
  const { cluster, home, other } = await withWeb();
  cluster.world.observe({
    reached: (_, { at }) =>
      void (at === 'migration.yielded' && cluster.world.time.after(1, () => home.killDaemon())),
  });
  await cluster.wait(other.manager.migrations.start('web', { to: hostId('host-2') }));
  await cluster.until(() => home.host === null, 30_000);
  await cluster.until(() => cluster.running('web').some((host) => host !== 'host-1'), 6500);
  expect(home.guest('web').state).toBe('paused');
});

it('ends the grace of a daemon that fails again and again', async () => {
  const { cluster, home, setGrace, goesOn, restartsWithin } = await withWeb();
  await setGrace(6000);
  // Each outage outlasts the lease by 5 s, and the budget is 18 s.
  for (let outages = 0; outages < 3; outages += 1) {
    await cluster.run(1000);
    home.virtual.stickThread('control', 9000);
    await cluster.run(9000);
    await goesOn();
  }
  home.virtual.stickThread('control', 9000);
  await expect(restartsWithin(8000)).resolves.toBeUndefined();
});

it('spends nothing on stalls that the lease covers', async () => {
  const { cluster, home, setGrace, goesOn } = await withWeb();
  await setGrace(3000);
  for (let stalls = 0; stalls < 12; stalls += 1) {
    home.virtual.stickThread('control', 1400);
    await cluster.run(2000);
  }
  home.virtual.stickThread('control', 5500);
  await cluster.run(5500);
  await goesOn();
  expect(cluster.boots('web')).toBe(1);
});

it('keeps the guest of an I/O worker that stalls, and of one that never returns', async () => {
  const { cluster, home, goesOn } = await withWeb({ workers: [1, 1, 1] });
  home.virtual.stickThread(0, 15_000);
  await cluster.run(15_000);
  await goesOn();
  home.virtual.stickThread(0, 100_000);
  await cluster.until(() => !home.virtual.hasDaemon, 22_000, 500);
  await cluster.run(6000);
  await home.boot();
  await goesOn();
});

it('gives up the guest of a stuck I/O worker after a crash loop', async () => {
  const { home, goesOn, restartsWithin } = await withWeb({ workers: [1, 1, 1] });
  home.killDaemon();
  home.virtual.hostOptions = { skipsOptionalWork: true };
  await home.boot();
  await goesOn();
  home.virtual.stickThread(0, 100_000);
  await expect(restartsWithin(15_000)).resolves.toBeUndefined();
});

it('does not take a stall for isolation, but still kills a guest that is isolated after one', async () => {
  const { cluster, home, goesOn } = await withWeb({}, { isolationResponse: 'kill' });
  home.virtual.stickThread('control', 8000);
  await cluster.run(7900);
  const { manners } = cluster.world.storageNetwork;
  const usual = { ...manners };
  Object.assign(manners, { minDelayMs: 200, maxDelayMs: 200 });
  await cluster.run(3000);
  Object.assign(manners, usual);
  await goesOn();
  const guest = home.guest('web');
  home.virtual.stickThread('control', 5000);
  await cluster.run(4500);
  for (const network of ['storage', 'ha'] as const) cluster.world.isolate(network, 'host-1');
  await cluster.until(() => guest.state === 'exited', 14_000);
});

it('follows the fast profile', async () => {
  const { cluster, home, other, goesOn, restartsWithin } = await withWeb();
  await cluster.wait(other.manager.ha.setTimingProfile('fast'));
  await cluster.run(5000);
  home.virtual.stickThread('control', 6000);
  await cluster.run(6000);
  await goesOn();
  home.virtual.freezeDaemon();
  await cluster.run(3000);
  home.crash();
  await expect(restartsWithin(1300)).resolves.toBeUndefined();
});

it('treats a silent daemon like a dead host while the grace is off, and still kills a hung one', async () => {
  const { cluster, home, setGrace, restartsWithin } = await withWeb();
  await setGrace(0);
  await cluster.run(1000);
  home.virtual.freezeDaemon();
  await restartsWithin(4500);
  await cluster.until(() => !home.virtual.hasDaemon, 17_000);
  expect(cluster.log.join('\n')).toContain('the daemon of host-1 is killed by its keeper');
});

it('ends a wait when the grace is turned off', async () => {
  const { cluster, home, setGrace, restartsWithin } = await withWeb();
  home.killDaemon();
  await cluster.run(8000);
  await setGrace(0);
  await expect(restartsWithin(2500)).resolves.toBeUndefined();
});

it('kills no daemon when the whole machine wakes from a freeze', async () => {
  const { cluster, home } = await withWeb();
  // The guests of a frozen host run before their guards do.
  await cluster.wait(home.manager.stopVm('web', { force: true }));
  const { host } = home;
  home.virtual.freezeDaemon();
  await cluster.run(1500);
  home.virtual.freezeFor(30_000);
  await cluster.run(33_000);
  expect(home.host).toBe(host);
});
