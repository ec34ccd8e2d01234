// Demotions and promotions between two clusters. The fixture checks all along that the VM does not run in both.

import { expect, it, onTestFinished, vi } from 'vitest';
import { Snapshots } from '../../../../src/runner/snapshots/snapshots.ts';
import { type Site, SitePair, type Step } from './site-pair.ts';

const hang = () => new Promise(() => {});

function failOnce(site: Site, at: Step): void {
  site.disturb = (step) => {
    if (step !== at) return;
    site.disturb = () => {};
    throw new Error(`cannot ${step}`);
  };
}

/** Resolves when the step is reached, with the function that lets it go on. */
function holdOnce(site: Site, at: Step): Promise<() => void> {
  return new Promise((onReached) => {
    site.disturb = async (step) => {
      if (step !== at) return;
      site.disturb = () => {};
      await new Promise<void>((resolve) => onReached(resolve));
    };
  });
}

const failure = (text: string) => [expect.stringContaining(text)];

it('can be called off or repeated after a failure at each step', async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  const steps = ['read log', 'back up', 'add entry', 'confirm entry'] as const;
  for (const step of steps) {
    failOnce(first, step);
    expect(await pair.wait(first.demote())).toEqual(failure(step));
    expect(await pair.wait(first.promote())).toEqual([]);
    expect(await pair.wait(second.promote())).toEqual(failure('has not released'));
    expect(pair.guests).toEqual([1, 0]);
  }
  for (const step of steps) {
    expect(await pair.wait(second.promote())).toEqual(failure('has not released'));
    failOnce(first, step);
    expect(await pair.wait(first.demote())).toEqual(failure(step));
  }
  expect(await pair.wait(first.demote())).toEqual([]);
  failOnce(second, 'confirm entry');
  expect(await pair.wait(second.promote())).toEqual(failure('confirm entry'));
  expect(await pair.wait(first.promote())).toEqual(failure('has not released'));
  expect(await pair.wait(second.promote())).toEqual([]);
  expect(pair.guests).toEqual([0, 1]);
  expect(pair.log.at(-1)?.backup).toBe(
    pair.log.findLast(({ kind }) => kind === 'released')?.backup,
  );
});

it('goes on after the hosts have died in a demotion or a promotion', async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  async function dieAt(site: Site, command: 'demote' | 'promote', step: Step): Promise<void> {
    const reached = holdOnce(site, step);
    site[command]().catch(() => undefined);
    await pair.wait(reached);
    for (const machine of site.machines) machine.crash();
    await site.start();
    await pair.run(15_000);
    expect(pair.guests).toEqual([0, 0]);
  }
  await dieAt(first, 'demote', 'back up');
  await expect(pair.wait(first.manager.standbys.remove('web'))).rejects.toThrow('no backup has');
  await dieAt(first, 'demote', 'confirm entry');
  await dieAt(first, 'promote', 'confirm entry');
  expect(await pair.wait(first.demote())).toEqual(failure('promotion of VM web in this cluster'));
  expect(await pair.wait(first.promote())).toEqual([]);
  expect(await pair.wait(first.demote())).toEqual([]);
  await dieAt(second, 'promote', 'confirm entry');
  expect(await pair.wait(second.promote())).toEqual([]);
  expect(pair.guests).toEqual([0, 1]);
});

it('starts a VM on another host although its repository hangs', async () => {
  const pair = await new SitePair().start();
  const { first } = pair;
  await pair.wait(first.manager.stopVm('web', true));
  first.disturb = hang;
  const host = first.machines[2]!.name;
  await pair.wait(first.manager.startVm('web', { on: host }));
  expect(first.running('web')).toEqual([host]);
});

it('lets no late release or late promotion through', async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  const releasing = holdOnce(first, 'add entry');
  const demotion = first.demote();
  const release = await pair.wait(releasing);
  expect(await pair.wait(first.promote())).toEqual([]);
  release();
  expect(await pair.wait(demotion)).toEqual(failure('a promotion has begun'));

  await pair.wait(first.demote());
  const claiming = holdOnce(second, 'add entry');
  const loser = second.promote();
  const claim = await pair.wait(claiming);
  const confirming = holdOnce(first, 'confirm entry');
  const stalled = first.promote();
  const resume = await pair.wait(confirming);
  claim();
  expect(await pair.wait(loser)).toEqual(failure('has taken it over'));

  for (const step of [() => first.promote(), () => first.demote(), () => second.promote()])
    expect(await pair.wait(step())).toEqual([]);
  resume();
  expect(await pair.wait(stalled)).toEqual(failure('Another command'));
  expect(pair.guests).toEqual([0, 1]);
});

it('keeps to the start order, in a test and in a switchover', async () => {
  const pair = await new SitePair().start({
    zdb: { checks: ['exec:true'] },
    web: { after: ['zdb'] },
  });
  const { first, second } = pair;
  second.allowViolation('removed-by-user');
  const tested = await pair.wait(
    second.result(second.manager.standbyTests.start({ all: true }, null)),
  );
  expect(tested.vms).toMatchObject([
    { name: 'zdb', error: null },
    { name: 'web', error: null },
  ]);
  expect(second.manager.vms()).toHaveLength(2);
  const demotion = first.demote();
  await pair.run(20_000, () => pair.guests[0] === 0);
  expect(first.running('zdb')).toHaveLength(1);
  await pair.wait(demotion);
  const promotion = second.promote();
  await pair.run(60_000, () => pair.guests[1] === 1);
  expect(second.manager.vm('zdb').service?.state).toBe('serving');
  expect(await pair.wait(promotion)).toEqual([]);
});

it('forces a promotion without the repository, and warns the other cluster later', async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  pair.mayRunTwice = true;
  const backup = second.manager.standbys.list()[0]!.points[0]!.backup;
  await pair.wait(first.backUp());
  await pair.wait(second.manager.standbys.catchUp('web'));
  second.disturb = () => Promise.reject(new Error('down'));
  expect(await pair.wait(second.promote({ force: true, backup }))).toEqual([]);
  expect([pair.guests, pair.log]).toEqual([[1, 1], []]);
  second.disturb = () => {};
  await pair.run(30_000, () => pair.log.length > 0);
  expect(pair.log).toMatchObject([{ kind: 'forced', backup }]);
  await pair.wait(first.backUp());
  await pair.run(1000);
  expect(first.manager.status().warnings).toMatchObject([{ code: 'vm-runs-twice' }]);
});

it('waits for the repository after an outage, but not in an ordinary failover', async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  first.disturb = hang;
  first.machine(first.running('web')[0]!).crash();
  await pair.run(60_000, () => first.points.some(({ at }) => at === 'ha.restarting'));
  await pair.run(2000);
  expect(pair.guests).toEqual([1, 0]);

  for (const machine of first.machines) machine.crash();
  await pair.wait(second.promote({ force: true }));
  let answer = (): void => {};
  const slow = new Promise<void>((resolve) => (answer = resolve));
  first.disturb = () => slow;
  first.points.length = 0;
  for (const machine of first.machines) await machine.boot();
  await pair.run(60_000, () => first.points.some(({ at }) => at === 'ha.restarting'));
  await pair.run(5000);
  answer();
  await pair.run(5000);
  expect(first.manager.vm('web')).toMatchObject({
    power: 'off',
    protection: { status: 'unprotected' },
  });
  await expect(pair.wait(first.manager.startVm('web', {}))).rejects.toThrow('has taken it over');
  expect(first.manager.status().warnings).toContainEqual(
    expect.objectContaining({ code: 'vm-superseded' }),
  );

  await pair.wait(second.manager.stopVm('web', true));
  expect(await pair.wait(first.promote({ force: true }))).toEqual([]);
  await pair.run(1000);
  await expect(pair.wait(second.manager.startVm('web', {}))).rejects.toThrow('has taken it over');
  expect(pair.guests).toEqual([1, 0]);
});

it('keeps the recovery point under an item of the recycle bin, and still follows and rests', async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  const switchOver = async (from: Site, to: Site) =>
    expect([await pair.wait(from.demote()), await pair.wait(to.promote())]).toEqual([[], []]);
  const web = () => second.manager.vm('web');
  const snapshots = () => web().spec.snapshots?.map(({ name }) => name) ?? [];
  await switchOver(first, second);
  const [point = ''] = snapshots();
  await pair.wait(second.result(second.manager.snapshots.revert('web', point, true, null)));
  await pair.run(10_000);
  await switchOver(second, first);
  await pair.wait(second.manager.standbys.set('web', { keep: 1 }));
  for (let count = 0; count < 2; count += 1) {
    const { id } = await pair.wait(first.backUp());
    await pair.run(120_000, () => snapshots().includes(id));
    expect(snapshots()).toContain(id);
  }
  await pair.run(10_000);
  expect([snapshots().length, snapshots()[0]]).toEqual([2, point]);
  const updates = vi.spyOn(Snapshots.prototype, 'updateStandby');
  onTestFinished(() => updates.mockRestore());
  await pair.run(120_000);
  expect(updates).not.toHaveBeenCalled();
  await switchOver(first, second);
  expect(second.manager.bin.list()).toMatchObject([{ kind: 'revert', state: 'restorable' }]);
});
