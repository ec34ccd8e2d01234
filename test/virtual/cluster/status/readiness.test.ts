// What the status says about the next failure, and that the cluster then does what it has said.

import { describe, expect, it } from 'vitest';
import { Cluster, type ClusterOptions, fastPolicy, GiB, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

const devices = ['d1', 'd2'].map((name) => ({ name, class: 'fast', diskBytes: GiB }) as const);
const disks = [{ sizeBytes: 2 * MiB }];
const twoNodes = { hosts: 3, witnesses: ['host-3'] };

/** `web` runs on host-1, and `idle` is off. Both have replicas on host-1 and host-2, and a vote on host-3. */
async function setUp(options: ClusterOptions) {
  const cluster = await Cluster.started({ devices, writeIntervalMs: 1000, ...options });
  await cluster.makeWeb({ name: 'idle', disks, policy: fastPolicy });
  await cluster.runWeb({ disks, policy: fastPolicy });
  const status = () => cluster.wait(cluster.machine('host-1').manager.health.status());
  const readiness = async () => (await status()).readiness;
  const risks = async () => (await readiness()).risks.map(({ text }) => text);
  return { cluster, status, readiness, risks };
}

it('is ready, says what a failure has left exposed, and is ready again after the rebuild', async () => {
  const { cluster, readiness, risks } = await setUp({
    hosts: 4,
    timings: { repairDelayMs: 20_000 },
  });
  expect(await readiness()).toMatchObject({
    isReady: true,
    text: 'ready for the next failure',
    secondsLeft: 0,
    risks: [],
  });
  cluster.machine('host-2').crash();
  await cluster.run(4000);
  expect(await readiness()).toMatchObject({
    isReady: false,
    secondsLeft: null,
    vms: { lost: 1, unavailable: 1, stopped: 0 },
    remedies: [
      { of: 'copies', waitsFor: 'delay', vms: 2, seconds: expect.closeTo(15, -1) },
      { of: 'votes', waitsFor: 'delay', vms: 2 },
    ],
  });
  expect(await risks()).toEqual(
    expect.arrayContaining([
      'losing host-1 would lose data of VM web',
      'losing host-1 would put data of VM idle out of reach until host-2 is back',
      'losing host-3 would stop 2 VMs: idle, web',
      'losing device main of host-3 could stop 2 VMs: idle, web',
    ]),
  );
  await cluster.run(40_000);
  expect(await readiness()).toMatchObject({ isReady: true, risks: [], remedies: [] });
});

it('counts the data of an unmirrored VM in the readiness, the tolerance and what-if, even if it is off', async () => {
  const { cluster, readiness } = await setUp({ hosts: 3 });
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await cluster.makeWeb({ name: 'lone', disks, policy, hosts: ['host-2'] });
  const { manager } = cluster.machine('host-1');
  const status = await cluster.wait(manager.health.status());
  expect(status).toMatchObject({
    tolerance: { hostFailures: 0, limit: 'if host-2 failed, VM lone would lose data' },
    readiness: {
      text: 'not ready for the next failure; 1 VM is not mirrored',
      vms: { lost: 0, unmirrored: 1 },
    },
  });
  expect(status.readiness?.risks[0]?.text).toBe('losing host-2 would lose data of VM lone');
  expect(status.problems.map(({ code }) => code)).not.toContain('no-failover');
  const { failures } = await cluster.wait(manager.capacity.whatIf({}));
  expect(failures.map((it) => it.losingDataCount)).toEqual([0, 1, 0]);
  await cluster.machine('host-2').startVm('lone');
  await cluster.run(2000);
  expect((await readiness()).text).toBe(
    'not ready for the next failure; protected VMs would stay down; 1 VM is not mirrored',
  );
});

it('tolerates only one host failure while the two replicas of a stopped VM are all it has', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  await cluster.makeWeb({ name: 'idle', disks, hosts: ['host-1', 'host-2', 'host-3'] });
  const { manager } = cluster.machine('host-1');
  expect((await cluster.wait(manager.health.status())).tolerance).toMatchObject({
    hostFailures: 1,
    limit: 'if host-1 and host-2 failed, VM idle would lose data',
  });
  const { failures } = await cluster.wait(manager.capacity.whatIf({ pairs: true }));
  expect(failures.map((it) => it.losingDataCount)).toEqual([1, 0, 0]);
});

it('counts down to the retreat of votes, and then no longer names the witness for a running VM', async () => {
  const four = await setUp({ hosts: 4 });
  four.cluster.machine('host-2').crash();
  await four.cluster.run(10_000);
  expect((await four.readiness()).text).toMatch(/votes move in 2\d s/);
  await four.cluster.run(30_000);
  expect((await four.risks()).join()).not.toMatch(/stop/);

  const two = await setUp(twoNodes);
  two.cluster.machine('host-2').crash();
  await two.cluster.run(10_000);
  expect(await two.risks()).toContain('losing the witness host-3 would stop 2 VMs: idle, web');
  await two.cluster.run(30_000);
  expect(await two.risks()).toContain('losing the witness host-3 would stop VM idle');
  expect((await two.readiness()).text).toMatch(/no other host can take the missing votes$/);
});

describe('a countdown to a rebuild', () => {
  it('is shown with one of three hosts down, and the rebuild then happens', async () => {
    const { cluster, status } = await setUp({ hosts: 3, timings: { repairDelayMs: 20_000 } });
    cluster.machine('host-2').crash();
    await cluster.run(8000);
    const before = await status();
    expect(before.repair.waits).toMatchObject([{ reason: 'delay', disks: 2 }]);
    expect(before.problems[0].risk).toMatch(
      /Rebuilding begins in \d+ s\. No other host can take the missing votes\./,
    );
    await cluster.run(30_000);
    const after = await status();
    expect(after.repair).toBeUndefined();
    expect(after.readiness).toMatchObject({ isReady: false, vms: { lost: 0, stopped: 2 } });
  });

  type Drive = Cluster['machines'][number]['disk'];
  it.each<[string, string, (drive: Drive) => unknown]>([
    ['has no device of the class', 'host', (drive) => drive.pull()],
    ['is full', 'space', (drive) => Object.assign(drive, { capacityBytes: drive.usedBytes })],
  ])('is not shown if the only other host %s', async (_, reason, cause) => {
    const { cluster, status } = await setUp({ hosts: 3 });
    for (const { disk } of cluster.machine('host-3').virtual.devices) cause(disk);
    cluster.machine('host-2').crash();
    await cluster.run(10_000);
    const found = await status();
    expect(found.repair.waits).toMatchObject([{ reason, disks: 2, secondsToRebuild: null }]);
    expect(JSON.stringify(found)).not.toMatch(/rebuilding.{0,10} begins in/i);
  });

  it("is not shown while a dead host keeps an unprotected VM's lock", async () => {
    const cluster = await Cluster.started({ hosts: 4, timings: { repairDelayMs: 10_000 } });
    await cluster.runWeb({ disks, protected: false });
    const [one, two] = cluster.machines;
    one.crash();
    await cluster.run(5000);
    expect(two.manager.status().repair?.waits).toMatchObject([{ reason: 'lock' }]);
    await cluster.run(25_000);
    expect(two.manager.status().repair?.waits).toMatchObject([{ reason: 'lock' }]);
    await two.startVm('web');
    await cluster.until(() => two.manager.status().repair === undefined, 20_000, 500);
  });
});

type Failure = readonly [host: string, device?: string];

const failures: readonly Failure[] = [
  ['host-1'],
  ['host-1', 'd1'],
  ['host-3'],
  ['host-1', 'd2'],
  ['host-1', 'main'],
  ['host-3', 'main'],
];

describe.each<[string, number, ClusterOptions, number]>([
  ['two nodes', 8, twoNodes, 0],
  ['two nodes', 60, twoNodes, 2],
  ['four hosts', 60, { hosts: 4 }, 0],
  ['four hosts', 8, { hosts: 4 }, 5],
  ['two nodes with twins', 60, { ...twoNodes, timings: { repairDelayMs: 20_000 } }, 1],
  ['three hosts', 60, { hosts: 3 }, 1],
])('on %s, %i s after the death of host-2', (_, seconds, options, first) => {
  const cases = firstOf(1, [...failures.slice(first), ...failures.slice(0, first)]);
  it.each(cases)('the loss of %s %s costs what the status has said', async (host, device) => {
    const { cluster, readiness } = await setUp(options);
    cluster.machine('host-2').crash();
    await cluster.run(1000 * seconds);
    const { risks } = await readiness();
    const costOf = (vm: string) =>
      risks.find(
        (one) => one.host === host && one.device === (device ?? null) && one.names.includes(vm),
      )?.cost;

    const victim = cluster.machine(host);
    if (device === undefined) victim.crash();
    else (device === 'main' ? victim.disk : victim.virtual.device(device).disk).isFailed = true;
    const works = async (vm: string): Promise<boolean> => {
      const { manager } =
        cluster.machines.findLast((one) => one.host !== null && one !== victim) ?? victim;
      await cluster.wait(manager.startVm(vm, {}).catch(() => undefined));
      await cluster.run(3000);
      const writes = cluster.writes(vm);
      await cluster.run(5000);
      return cluster.writes(vm) > writes;
    };
    await cluster.run(10_000);
    // The loss of votes on a host that stays up shows only when the VM has to be restarted.
    if (device === 'main') cluster.machine('host-1').guest('web').exit(false, 'killed by the test');
    await cluster.run(10_000);
    for (const vm of ['web', 'idle']) expect(await works(vm), vm).toBe(costOf(vm) === undefined);

    const hit = ['web', 'idle'].filter((vm) => ['lost', 'unavailable'].includes(costOf(vm)));
    if (hit.length === 0) return;
    await cluster.machine('host-2').boot();
    await cluster.run(40_000);
    for (const vm of hit) expect(await works(vm), vm).toBe(costOf(vm) === 'unavailable');
  });
});

it.each([{ hosts: 1 }, { hosts: 2, witnesses: ['host-2'] }])(
  'does not say that protected VMs would stay down while none is running: %o',
  async (options) => {
    const cluster = await Cluster.started(options);
    const status = await cluster.wait(cluster.machine('host-1').manager.health.status());
    expect(status).toMatchObject({
      tolerance: { hostFailures: 0, isIdle: true },
      readiness: { isReady: true, text: 'ready for the next failure' },
      problems: [],
    });
  },
);
