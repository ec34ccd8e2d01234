// `vm why` names what a VM waits for, and its advice helps.

import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { hostReasons, vmReasons } from '../../../../src/model/monitoring/explanation.ts';
import { threeHosts } from '../vm/support.ts';
import { commandsOf, GiB, MiB, WhyCluster } from './fixture.ts';

it('follows a failover from the silent host to the degraded VM', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  await cluster.addVm('web', 1);
  await cluster.addVm('bare', 1, { protected: false });
  expect(await cluster.why('web')).toMatchObject({
    summary: 'VM web is running on host-1 and is protected.',
    findings: [{ since: expect.any(Number) }],
    view: { limitation: null },
  });
  const { at: crashedAt } = await cluster.why('bare');
  cluster.machine('host-1').crash();
  // The questions overlap, because each waits for the silent host.
  const questions = [];
  while (cluster.running('web').length === 0) {
    questions.push(cluster.at(3).why.vm('web'));
    await cluster.run(200);
  }
  const answers = await cluster.wait(Promise.all(questions));
  expect(answers.map(({ reason }) => reason)).toEqual(
    expect.arrayContaining(['host-silent', 'lock']),
  );
  const since = answers.findLast(({ reason }) => reason === 'lock')?.findings[0]?.since ?? 0;
  expect(Math.abs(since - crashedAt)).toBeLessThan(600);
  await cluster.run(2000);
  expect(await cluster.why('web')).toMatchObject({
    summary: expect.stringMatching(
      /^VM web is running on host-\d, but host-1 is down, so disk0 has 1 of 2 copies\.$/,
    ),
    findings: [{}, { reason: 'degraded', hosts: ['host-1'], object: 'web/disk0' }],
    view: { missingOnHa: ['host-1'], limitation: null },
  });
  const bare = await cluster.why('bare');
  expect(bare).toMatchObject({ state: 'off', reason: 'host-failed' });
  await cluster.follow(bare, 'vm start');
  await cluster.run(500);
  await cluster.follow(await cluster.why('bare'), '--protected');
  await cluster.run(1000);
  expect((await cluster.why('bare')).protection.status).toBe('protected');
});

it('names the election after a power failure of all hosts', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  await cluster.addVm('web', 1);
  for (const machine of cluster.machines) machine.crash();
  await cluster.machine('host-2').boot();
  await cluster.machine('host-3').boot();
  await cluster.until(() => cluster.at().vms()[0]?.accessible === true, 2000, 10);
  expect(await cluster.why('web')).toMatchObject({ state: 'waiting', reason: 'no-master' });
  await cluster.untilRunning('web');
});

it('names what the remaining hosts lack', async () => {
  const cluster = await threeHosts([{ bridges: ['br9'] }, {}, {}]);
  await cluster.runWeb({ disks: [{ sizeBytes: MiB }], nics: [{ bridge: 'br9' }] });
  cluster.machine('host-1').crash();
  await cluster.run(6000);
  const { summary } = await cluster.wait(cluster.machine('host-2').manager.why.vm('web'));
  expect(summary).toMatch(/waits for a suitable host: host-2, host-3 have no bridge br9/);
});

it('names the memory, the rules and the VM that restarts wait for', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  const apart = { separate: 'pair', separateRequired: true };
  await cluster.addVm('batch', 2, { memoryBytes: 5 * GiB, priority: 'low', ...apart });
  await cluster.addVm('vital', 3, { memoryBytes: 6 * GiB, priority: 'high', ...apart });
  await cluster.addVm('db', 1, { memoryBytes: 4 * GiB });
  await cluster.addVm('web', 1, { after: ['db'] });
  await cluster.addVm('third', 1, apart);
  await cluster.addVm('pinned', 1, { affinity: { hosts: ['host-1'], required: true } });
  cluster.machine('host-1').crash();
  await cluster.run(7000);
  for (const name of ['third', 'pinned']) {
    const answer = await cluster.why(name, 3);
    expect(answer).toMatchObject({ state: 'waiting', reason: 'rule' });
    await cluster.follow(answer, '--unset');
    await cluster.untilRunning(name);
  }
  const web = await cluster.why('web');
  expect(web.findings[0]).toMatchObject({ reason: 'dependency', vms: ['db'] });
  expect(commandsOf(web)[0]).toBe('holdfast vm why db');
  const db = await cluster.why('db', 3);
  expect(db.summary).toMatch(/waits for capacity: it needs 4 ?GiB .* \(host-2\)/);
  expect(db.findings[0]).toMatchObject({ vms: ['batch'], since: expect.any(Number) });
  await cluster.follow(db, 'vm stop');
  await cluster.untilRunning('web');
});

it('names maintenance, a disarmed HA and a cluster shutdown', async () => {
  const cluster = await WhyCluster.started({ hosts: 4 });
  const affinity = { hosts: ['host-3', 'host-4'], required: true };
  await cluster.addVm('web', 4, { affinity });
  await cluster.wait(cluster.at().maintenance.set('host-3', { on: true }));
  await cluster.wait(cluster.at().ha.disarm({}));
  expect((await cluster.why('web')).summary).toMatch(/but HA is disarmed/);
  cluster.machine('host-4').crash();
  await cluster.run(6000);
  const disarmed = await cluster.why('web');
  expect(disarmed.reason).toBe('disarmed');
  await cluster.follow(disarmed, 'ha arm');
  await cluster.run(1000);
  const drained = await cluster.why('web');
  expect(drained.findings[0]).toMatchObject({ reason: 'maintenance', hosts: ['host-3'] });
  await cluster.follow(drained, 'maintenance off');
  await cluster.untilRunning('web');
  await cluster.run(1000);
  await cluster.wait(cluster.at().shutdown.cluster({ timeoutMs: 5000 }));
  const stopped = await cluster.why('web');
  expect(stopped).toMatchObject({ state: 'waiting', reason: 'cluster-shutdown' });
  expect(await cluster.whyHost(3)).toMatchObject({ reason: 'cluster-shutdown', takesVms: 'no' });
  await cluster.follow(stopped, '--cancel');
  await cluster.untilRunning('web');
});

it('explains the back-off, the error state and a hung guest', async () => {
  const timings = { guestSilentAfterMs: 2000, guestHungAfterMs: 3000 };
  const cluster = await WhyCluster.started({ hosts: 3, timings });
  await cluster.addVm('web', 1, { maxRestarts: 3, whenHung: 'leave' });
  const failure = new HoldfastError('guest-failed', 'QEMU exited');
  for (const { virtual } of cluster.machines) virtual.startFailure = failure;
  cluster.machine('host-1').guest('web').exit(false, 'it crashed');
  await cluster.until(() => cluster.at(1).ha.status().waiting[0]?.reason === 'retry', 3000, 10);
  await cluster.run(100);
  expect((await cluster.why('web')).findings[0]).toMatchObject({
    reason: 'retry',
    text: expect.stringContaining('QEMU exited'),
    next: 'HA tries again in 1 s.',
  });
  await cluster.run(5000);
  const error = await cluster.why('web');
  expect(error).toMatchObject({ state: 'error', findings: [{ since: expect.any(Number) }] });
  for (const { virtual } of cluster.machines) virtual.startFailure = null;
  await cluster.follow(error, 'vm start');
  await cluster.run(2000);
  cluster.machine(cluster.running('web').join()).guest('web').isHung = true;
  await cluster.run(7000);
  const hung = await cluster.why('web');
  expect(hung.findings[0]).toMatchObject({
    reason: 'hung',
    next: expect.stringContaining('does not restart'),
  });
  expect(commandsOf(hung)).toContain('holdfast vm reset web');
});

it('names the object and the host that a restart waits for', async () => {
  const cluster = await WhyCluster.started({ hosts: 4 });
  const disks = [{ sizeBytes: MiB }, { sizeBytes: MiB, policy: 'single' }];
  const on = (...numbers: number[]) => numbers.map((number) => hostId(`host-${number}`));
  const objectHosts = { namespace: on(1, 2, 3), disk0: on(1, 2, 3), disk1: on(4) };
  await cluster.addVm('web', 4, { disks, hosts: undefined as never, objectHosts });
  expect(commandsOf(await cluster.why('web'))).toEqual([
    'holdfast disk set-policy web/disk1 mirror',
    'holdfast vm set web --protected no',
  ]);
  cluster.machine('host-4').crash();
  await cluster.run(6000);
  const answer = await cluster.why('web');
  expect(answer.findings[0]).toMatchObject({
    reason: 'storage',
    object: 'web/disk1',
    hosts: ['host-4'],
  });
  await cluster.follow(answer, '--required no');
  await cluster.untilRunning('web');
  await cluster.run(1000);
  expect((await cluster.why('web')).summary).toContain('it lacks disk1');
});

it('answers through each side of a partition, and says what it cannot see', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  await cluster.addVm('web', 1);
  await cluster.addVm('cut', 3, { affinity: { hosts: ['host-3'], required: true } });
  cluster.world.isolate('ha', 'host-3');
  await cluster.run(6000);
  expect(await cluster.why('web', 3)).toMatchObject({
    state: 'running',
    host: 'host-1',
    view: { answeredBy: 'host-1', limitation: expect.stringMatching(/^host-3 sees .* HA network/) },
  });
  cluster.world.isolate('storage', 'host-3');
  await cluster.run(6000);
  expect(await cluster.why('web', 3)).toMatchObject({
    state: 'unknown',
    reason: 'storage',
    view: { answeredBy: 'host-3', missingOnStorage: ['host-1', 'host-2'] },
  });
  expect((await cluster.why('cut', 3)).findings[0]).toMatchObject({
    reason: 'paused',
    since: expect.any(Number),
  });
  await expect(cluster.why('new', 3)).rejects.toMatchObject({
    code: 'unknown-vm',
    hint: expect.stringContaining('only a part'),
  });
});

it('says how to make a host free for a paused VM', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  for (const number of [1, 2, 3])
    await cluster.addVm(`vm${number}`, number, { memoryBytes: 5 * GiB });
  cluster.world.isolate('storage', 'host-3');
  await cluster.run(9000);
  const paused = await cluster.why('vm3', 3);
  expect(paused).toMatchObject({ state: 'paused', host: 'host-3' });
  await cluster.follow(paused, 'vm stop');
  await cluster.untilRunning('vm3');
});

it('says whether a VM that is off would start, and reserves nothing', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  await cluster.addVm('a', null, { memoryBytes: 5 * GiB });
  await cluster.addVm('b', null, { memoryBytes: 5 * GiB });
  const [a, b] = [await cluster.why('a'), await cluster.why('b')];
  expect(b).toMatchObject({ reason: 'off', wouldStartOn: a.wouldStartOn });
  await cluster.follow(b, 'vm start');
  expect(cluster.running('b')).toEqual([b.wouldStartOn]);
  const affinity = { hosts: [`${b.wouldStartOn}`], required: true };
  await cluster.wait(cluster.at().changeVm('a', { affinity }));
  await cluster.run(500);
  const large = await cluster.why('a');
  expect(large).toMatchObject({ state: 'off', reason: 'rule', wouldStartOn: null });
  await cluster.follow(large, '--memory');
  await cluster.follow(await cluster.why('a'), 'vm start');
  await cluster.addVm('d', 2, { memoryBytes: 5 * GiB });
  await cluster.wait(cluster.at().capacity.admission.set({ hostFailures: 1, action: 'refuse' }));
  await cluster.addVm('c', null, { memoryBytes: 5 * GiB });
  const reserved = await cluster.why('c');
  expect(reserved.reason).toBe('reserve');
  await expect(cluster.wait(cluster.at().startVm('c', {}))).rejects.toThrow('reserve');
  await cluster.follow(reserved, 'admission');
  await cluster.follow(await cluster.why('c'), 'vm start');
});

it('explains an import, a served disk, a migration and a broken rule', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  const request = { name: 'web', memoryBytes: 5 * GiB, disks: [{ sizeBytes: MiB }] };
  const work = await cluster.wait(cluster.at(1).importVm(request));
  await cluster.run(500);
  expect((await cluster.why('web')).summary).toContain('imported through host-1');
  work.finish();
  await cluster.wait(work.done);
  const serve = { disk: 'disk0', socket: '/s/web.sock', readOnly: false, onEnded() {} };
  const service = await cluster.wait(cluster.at(1).serveDisk('web', serve));
  await cluster.run(500);
  expect((await cluster.why('web')).reason).toBe('disk-served');
  await cluster.wait(service.finish());
  await cluster.wait(cluster.at().startVm('web', { on: hostId('host-1') }));
  await cluster.addVm('big', 2, { memoryBytes: 5 * GiB });
  await cluster.wait(cluster.at().migrations.start('web', { bandwidthBytesPerSecond: MiB }));
  await cluster.run(2500);
  const migrating = await cluster.why('web');
  expect(migrating.summary).toBe('VM web is running on host-1 and is migrating to host-3.');
  await cluster.follow(migrating, '--cancel');
  const affinity = { hosts: ['host-2'], required: true };
  await cluster.wait(cluster.at().changeVm('web', { affinity }));
  await cluster.run(6000);
  const breaking = await cluster.why('web');
  expect(breaking.summary).toMatch(/but it breaks a rule/);
  await cluster.follow(breaking, '--unset');
  await cluster.run(6000);
  expect((await cluster.why('web')).findings).toHaveLength(1);
});

it('has every code in the manual', () => {
  const page = readFileSync(
    new URL('../../../../docs/reference/states.md', import.meta.url),
    'utf8',
  );
  const codes = [...vmReasons, ...hostReasons];
  expect(codes.filter((code) => !page.includes(`\`${code}\``))).toEqual([]);
});
