// The incidents that a second site and a restore must survive, each with its right outcome.

import { expect, it } from 'vitest';
import { type Reply, type Site, TwoSites, tag } from './two-sites.ts';

const dayMs = 86_400_000;

async function started() {
  const sites = new TwoSites();
  const [a, b] = await sites.start();
  return { sites, a, b, r1: sites.repository('r1') };
}

async function ok(reply: Promise<Reply>): Promise<Reply> {
  expect(await reply).toMatchObject({ isOk: true });
  return reply;
}

async function refused(reply: Promise<Reply>, text: string | RegExp): Promise<void> {
  expect(await reply).toMatchObject({ isOk: false, said: expect.stringMatching(text) });
}

async function save(site: Site, description: string): Promise<string> {
  await ok(site.change({ description }));
  return (await ok(site.backUp())).backup!;
}

async function switchOver(from: Site, to: Site): Promise<void> {
  await ok(from.demote());
  await ok(to.promote());
}

it.each(['alone', 'with its cluster'])('keeps the standby of a VM restored %s', async (how) => {
  const { sites, a: old, b } = await started();
  if (how === 'alone') await ok(old.removeVm());
  const a = how === 'alone' ? old : await sites.build(0, 'r1');
  await ok(a.restoreAll());
  await ok(a.startVm());
  await save(a, 'v1');
  await sites.run(16_000);
  expect([b.data, b.standby]).toMatchObject(['v1', { problem: null, isLate: false }]);
  await switchOver(a, b);
});

it('does not start a restored VM that belongs to the second site', async () => {
  const { sites, a: old, b } = await started();
  await switchOver(old, b);
  await save(b, 'v1');
  const a = await sites.build(0, 'r1');
  expect((await ok(a.restoreAll())).said).toContain('It does not start');
  await refused(a.startVm(), 'has taken it over');
  await ok(a.demote());
  await save(b, 'v2');
  await switchOver(b, a);
  expect(a.data).toBe('v2');
});

it("lets a restore with the original's identity leave the running original alone", async () => {
  const { sites, a, r1 } = await started();
  const lab = await sites.build(1, 'r1');
  const [backup] = r1.backups.keys();
  expect((await ok(lab.restore(backup!))).said).toContain('takes over from that');
  await ok(lab.startVm());
  await ok(lab.use(sites.addRepository()));
  await save(lab, 'rehearsed');
  await save(a, 'v1');
  await sites.run(2000);
  expect([r1.log.size, a.warning('vm-runs-twice')]).toEqual([0, undefined]);

  await ok(lab.backUp('r1'));
  await save(a, 'v2');
  await sites.run(2000);
  expect(a.warning('vm-runs-twice')?.text).toContain('has restored it');
  a.cutPower();
  await a.powerOn();
  await sites.run(30_000);
  expect(a.isRunning).toBe(true);
});

it('keeps protecting a VM that learns of a rehearsal in its failover', async () => {
  const sites = new TwoSites(1, 3);
  const [a, b] = await sites.start();
  await ok(a.backUp());
  const lab = await sites.build(2, 'r1');
  await ok(lab.restoreAll());
  await ok(lab.backUp());
  await sites.run(2000);
  for (let failovers = 0; failovers < 2; failovers += 1) {
    const host = a.machine(a.running('db')[0]!);
    host.crash();
    await sites.run(30_000);
    expect(a.isRunning).toBe(true);
    await a.powerOn();
    await sites.run(20_000);
  }
  await ok(a.backUp());
  await sites.run(8000);
  expect(b.standby!.problem).toContain('is still backed up');
});

it('rehearses the restore of a VM that was switched over, with a new identity', async () => {
  const { sites, a, b, r1 } = await started();
  await switchOver(a, b);
  const lab = await sites.build(0, 'r1');
  for (const step of [() => lab.restoreAll({ identity: 'new' }), lab.startVm, lab.backUp])
    await ok(step());
  await sites.run(2000);
  expect([lab.vm!.spec.origin, r1.log.size]).toEqual([undefined, 2]);
});

it.each(['was told', 'is asked later'])('bars a restore from a repository that %s', async (how) => {
  const { sites, a: old, b, r1 } = await started();
  const nas = sites.addRepository();
  await ok(old.name(nas));
  await ok(old.backUp(nas));
  await switchOver(old, b);
  if (how === 'is asked later') sites.repository(nas).log.clear();
  const a = await sites.build(0, 'r1');
  await ok(a.use(nas));
  r1.isLost = true;
  await ok(a.restoreAll());
  r1.isLost = how === 'was told';
  await refused(a.startVm(), 'does not start here');
});

it('does not yield to a copy that its own cluster has removed', async () => {
  const { sites, a, r1 } = await started();
  const usb = sites.addRepository();
  const { backup } = await ok(a.backUp(`/${usb}`));
  await ok(a.removeVm());
  await ok(a.restoreAll());
  await save(a, 'v1');
  await sites.run(2000);
  await ok(a.removeVm());
  await sites.wait(a.manager.namedRepositories.remove('r1'));
  await ok(a.restore(backup!, { repository: `/${usb}` }));
  await ok(a.backUp('/r1'));
  await ok(a.startVm());
  expect(r1.lastEntries()).toMatchObject([{ number: 2, vm: a.vm!.id }]);
});

it('outnumbers the lost log with a forced entry that an older release owes', async () => {
  const { sites, a, b, r1 } = await started();
  await switchOver(a, b);
  await switchOver(b, a);
  a.cutPower();
  r1.isLost = true;
  await ok(b.promote({ force: true }));
  const { metadata } = b;
  const { owedTo: _, ...owed } = metadata.get() as { owedTo: unknown; entry: object };
  await sites.wait(metadata.set({ ...owed, entry: { ...owed.entry, number: 0 } }));
  await ok(b.use(sites.addRepository()));
  await save(b, 'v1');
  await a.powerOn();
  await ok(a.use('r2'));
  expect((await ok(a.demote())).said).toContain('It follows the other copy');
});

it('restores the last backup, and prunes by their order, whatever the clock said', async () => {
  const { sites, a, b, r1 } = await started();
  for (const [index, errorMs] of [400 * dayMs, -dayMs, 400 * dayMs, 0].entries()) {
    a.clockErrorMs = errorMs;
    await save(a, `v${index + 1}`);
    await sites.run(16_000);
    expect([b.data, b.standby!.problem !== null]).toEqual([`v${index + 1}`, errorMs > 0]);
  }
  await ok(a.prune({ daily: 1 }));
  expect([...r1.backups.values()].map(({ definition }) => definition.description)).toEqual(['v4']);
});

it('never restores the abandoned copy unasked', async () => {
  const { sites, a, b, r1 } = await started();
  a.isCutOff = true;
  await ok(b.promote({ force: true }));
  a.isCutOff = false;
  const abandoned = await save(a, 'abandoned');
  b.cutPower();
  const c = await sites.build(0, 'r1');
  expect((await ok(c.restoreAll())).said).toContain(`leaves out backup ${abandoned}`);
  expect(c.data).toBe('v0');
  await ok(c.removeVm());
  r1.backups.delete([...r1.backups.keys()][0]!);
  await refused(c.restoreAll(), abandoned);
  expect((await ok(c.restore(abandoned))).said).toContain('abandoned');
});

it.each(['applies', 'names', 'passes over'])('%s a newer backup when it forces', async (what) => {
  const { a, b, r1 } = await started();
  const first = b.standby!.points[0]!.backup;
  b.cutPower();
  await save(a, 'v1');
  const newest = r1.saved(await save(a, 'v2'));
  newest.backup = { ...newest.backup, damaged: what === 'passes over' };
  a.cutPower();
  await b.powerOn();
  const { said } = await ok(
    b.promote({ force: true, backup: what === 'names' ? first : undefined }),
  );
  expect(said).toContain(newest.backup.id);
  expect(b.data).toBe({ applies: 'v2', names: 'v0', 'passes over': 'v1' }[what]);
});

it.each(['the log', 'its last entry'])('takes the loss of %s for damage', async (what) => {
  const { sites, a, b, r1 } = await started();
  await ok(a.demote());
  a.cutPower();
  await ok(b.promote());
  await save(b, 'v1');
  await sites.run(2000);
  if (what === 'the log') r1.log.clear();
  else r1.log.delete([...r1.log.keys()].at(-1)!);
  await a.powerOn();
  await refused(a.promote(), 'lacks its handover 2');
  await switchOver(b, a);
  expect(a.data).toBe('v1');
});

it('keeps a returning site off by the entry in a backup, when the log is gone', async () => {
  const { sites, a, b, r1 } = await started();
  a.cutPower();
  await ok(b.promote({ force: true }));
  await save(b, 'v1');
  await sites.run(12_000);
  r1.log.clear();
  await a.powerOn();
  await sites.run(30_000);
  expect([a.isRunning, a.warning('vm-superseded')?.code]).toEqual([false, 'vm-superseded']);
});

it('warns the first site although the entry of the promotion is corrupt', async () => {
  const { sites, a, b, r1 } = await started();
  await ok(b.promote({ force: true }));
  await save(b, 'v1');
  r1.log.set([...r1.log.keys()][0]!, null);
  await save(a, 'v2');
  await sites.run(2000);
  expect(a.warning('vm-runs-twice')).toBeDefined();
});

it('lets a release be taken up in one repository only', async () => {
  const { sites, a, b } = await started();
  await ok(a.demote());
  const copy = sites.addRepository();
  await ok(a.name(copy));
  await ok(a.copy(copy));
  await ok(b.use(copy));
  await refused(b.promote(), 'another repository');
  await ok(a.use(copy));
  await refused(a.promote(), 'another repository');
  await refused(a.demote(), 'was demoted through repository r1');
});

it('fails back through a new repository, and tells the old one when that returns', async () => {
  const { sites, a, b, r1 } = await started();
  a.cutPower();
  r1.isLost = true;
  await ok(b.promote({ force: true }));
  await ok(b.use(sites.addRepository()));
  await save(b, 'v1');
  await a.powerOn();
  await ok(a.use('r2'));
  await ok(a.demote());
  await sites.run(16_000);
  expect(a.data).toBe('v1');
  await ok(b.demote());
  r1.isLost = false;
  await sites.run(12_000);
  expect(r1.lastEntries()).toMatchObject([{ kind: 'releasedElsewhere' }]);
  await ok(a.promote());
});

it('demotes through the repository that the schedules have moved to', async () => {
  const { sites, a, b } = await started();
  await switchOver(a, b);
  await ok(a.use(sites.addRepository()));
  await ok(b.name('r2'));
  await sites.wait(
    b.manager.backupSchedules.set('db', 'standby', { calendar: 'daily', repository: 'r2' }),
  );
  await ok(b.demote({ repository: undefined }));
  await refused(b.demote({ repository: 'r1' }), 'Call that off');
  await ok(a.promote());
});

it('says what a force leaves in another repository, and lets the other site see it', async () => {
  const { sites, a, b } = await started();
  await ok(b.use(sites.addRepository()));
  await ok(a.name('r2'));
  await ok(a.backUp('r2'));
  await ok(a.change({ description: 'v1' }));
  const { backup } = await ok(a.demote());
  await sites.run(2000);
  expect((await ok(b.promote({ force: true }))).said).toContain(`Its last backup, ${backup}`);
  await sites.run(2000);
  await refused(a.promote(), 'by repository r2');
});

it('learns of a promotion from an added repository, and demotes that VM despite another', async () => {
  const { sites, a, b, r1 } = await started();
  await ok(a.create({ name: 'web' }));
  r1.isLost = true;
  await ok(b.promote({ force: true }));
  await ok(b.name(sites.addRepository()));
  await sites.wait(
    b.manager.backupSchedules.set('db', 'standby', { calendar: 'daily', repository: 'r2' }),
  );
  await sites.run(12_000);
  await ok(a.use('r2'));
  await sites.run(2000);
  expect(a.warning('vm-runs-twice')).toBeDefined();
  const { tasks, demotions } = a.manager;
  const begun = await sites.wait(demotions.start({ tag, repository: 'r2' }, null));
  expect(await sites.wait(tasks.resultOf(begun))).toMatchObject({
    vms: [
      { name: 'web', error: { todo: expect.stringContaining('back it up there first') } },
      { name: 'db', error: null },
    ],
  });
  expect(a.standby!.problem).toContain('does not have the data');
});

it.each(['renamed', 'named apart'])(
  'brings back the right name of a copy that was %s',
  async (how) => {
    const { sites, a, b } = await started();
    if (how === 'named apart') {
      await ok(b.removeStandby());
      await ok(b.follow({ vm: 'db', name: 'web' }));
    }
    await switchOver(a, b);
    if (how === 'renamed') await ok(b.change({ name: 'web' }));
    await switchOver(b, a);
    await ok(a.backUp());
    await sites.run(16_000);
    expect([a.vm!.name, b.vm!.name]).toEqual([how === 'renamed' ? 'web' : 'db', 'web']);
  },
);

it('keeps the interval of a schedule that wrote to another repository', async () => {
  const { sites, a, b } = await started();
  await ok(a.name(sites.addRepository()));
  const settings = { calendar: '*:0/5', repository: 'r2', keep: { last: 7 } };
  await sites.wait(a.manager.backupSchedules.set('db', 'often', settings));
  await switchOver(a, b);
  expect(await sites.wait(b.manager.backupSchedules.list('db'))).toMatchObject([
    { name: 'often', state: 'paused' },
    { name: 'standby', calendar: '*:0/5', repository: 'r1', keep: { last: 7 } },
  ]);
});

it('names a tagged VM without a standby, also when the repository is gone', async () => {
  const { sites, a, b, r1 } = await started();
  await ok(b.create({ name: 'web', tags: [] }));
  await ok(a.create({ name: 'web' }));
  await sites.wait(a.manager.createBackup('web', { repository: 'r1' }, null));
  await sites.run(24_000);
  expect(b.warning('standby-missing')?.text).toMatch(/web has the tag prod.*named web already/);
  for (const isLost of [false, true]) {
    r1.isLost = isLost;
    const { missing } = await sites.wait(b.manager.promotions.plan({ tag }));
    expect(missing).toMatchObject([{ name: 'web' }]);
  }
});

it('says that its original is gone when another VM has the name', async () => {
  const { sites, a, b } = await started();
  await ok(a.removeVm());
  await ok(a.create());
  await ok(a.backUp());
  await sites.run(24_000);
  expect(b.standby!.problem).toContain('are of another VM');
});

it('tells two clusters with one name apart in a restore', async () => {
  const { sites, b } = await started();
  await ok(b.removeStandby());
  await ok(b.create({ name: 'web', tags: [] }));
  await ok(b.backUp());
  const c = await sites.build(0, 'r1');
  const { said } = await c.restoreAll();
  await ok(c.restoreAll({ cluster: /\(id ([\w-]+)\) with db/.exec(said)![1]! }));
  expect(c.manager.vms().map(({ name }) => name)).toEqual(['db']);
});
