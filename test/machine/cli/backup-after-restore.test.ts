// What becomes of a VM's jobs and earlier backups when it is restored.

import { expect, it } from 'vitest';
import { Repositories } from '../manual/repositories.ts';

/** The job `nightly` keeps two backups, and has made two of `web`. */
async function backedUp() {
  const repositories = new Repositories();
  const first = await repositories.serve();
  const saved = () => [...repositories.byPath.get('/mnt/backup')!.backups.values()];
  async function runJob({ prepare, cluster } = first): Promise<void> {
    await prepare('backup job run nightly');
    await cluster.run(15_000);
  }
  const { id } = await first.addVm('web', { tags: ['gold'] });
  await first.prepare('backup repository add nas /mnt/backup');
  const job = { repository: 'nas', calendar: '02:00', keep: { last: 2 }, tag: 'gold' };
  await first.manager.backupJobs.set('nightly', job);
  await runJob();
  await runJob();
  const makers = () => saved().map(({ backup }) => (backup.vm === id ? 'old' : 'new'));
  return { repositories, first, job, saved, runJob, makers };
}

it('lets the backups of a removed original expire, but not those made by hand', async () => {
  const { first, runJob, makers } = await backedUp();
  await first.prepare('backup create web --to nas');
  await first.manager.removeVm('web');
  await first.prepare('backup restore --all --from nas');
  await runJob();
  expect(makers()).toEqual(['old', 'old', 'new']);
  await runJob();
  expect(makers()).toEqual(['old', 'new', 'new']);
});

it("prunes the backups of another cluster's original only on request", async () => {
  const { repositories, job, runJob, makers } = await backedUp();
  const second = await repositories.serve({ seed: 2 });
  await second.prepare('backup repository add nas /mnt/backup');
  await second.manager.backupJobs.set('nightly', job);
  await second.prepare('backup restore --all --from nas --identity keep');
  await runJob(second);
  await second.prepare('backup prune --from nas --keep-last 2');
  expect(makers()).toEqual(['old', 'old', 'new']);
  expect((await second.run('backup prune --from nas --inherited')).status).toBe(2);
  const pruned = await second.json('backup prune --from nas --vm web --keep-last 2 --inherited');
  expect(pruned).toMatchObject({ removed: 1, kept: 2 });
  expect(makers()).toEqual(['old', 'new']);
});

it("restores another cluster's VM only with a chosen identity", async () => {
  const { repositories, saved } = await backedUp();
  const lab = await repositories.serve({ seed: 2 });
  await lab.prepare('backup repository add nas /mnt/backup');
  const { id } = saved()[0]!.backup;
  for (const what of [id, `${id} --as other`, `${id} --live`, '--all', '--all --live --yes']) {
    const { status, err } = await lab.run(`backup restore ${what} --from nas`);
    expect([status, err]).toEqual([1, expect.stringContaining('--identity keep')]);
  }
  expect((await lab.json('backup list --from nas'))[0].isForeign).toBe(true);
  await lab.prepare(`backup restore ${id} --from nas --identity new`);
  expect(lab.manager.vm('web').spec.origin).toBeUndefined();
});

it('brings jobs back paused, in their newest version, and trusts no path in a backup', async () => {
  const { repositories, first, job, saved } = await backedUp();
  await first.addVm('db', { tags: ['gold'] });
  await first.manager.backupJobs.set('nightly', { ...job, calendar: '03:00', exclude: ['web'] });
  await first.manager.backupJobs.set('far', { ...job, repository: '/mnt/offsite' });
  await first.prepare('backup create db --to nas');
  const { backupJobs } = saved().at(-1)!.definition as { backupJobs: unknown[] };
  const nightly = backupJobs.at(-1) as { request: object };
  Object.assign(nightly.request, { repository: '/elsewhere', keyFile: '/elsewhere/key' });
  backupJobs.push(null, { ...nightly, name: '../x' }, { ...nightly, name: 'odd', request: 1 });

  const { json, prepare, manager } = await repositories.serve({ seed: 2 });
  await prepare('backup repository add share /mnt/backup');
  async function restore(options = ' --identity keep'): Promise<string> {
    const { vms, jobs } = await json(`backup restore --all --from share${options}`);
    expect(JSON.stringify(vms)).not.toContain('does not cover');
    return jobs
      .map(({ name, outcome }) => `${name} ${outcome}`)
      .sort()
      .join(', ');
  }
  expect(await restore(' --dry-run --identity new')).toBe('');
  expect(await restore(' --dry-run --identity keep')).toBe(
    'far failed, nightly restorable, odd failed',
  );
  expect(await restore()).toBe('far failed, nightly restored, odd failed');
  const [restored] = await manager.backupJobs.list();
  const changed = { repository: 'share', calendar: '03:00', excludedNames: ['web'] };
  expect(restored).toMatchObject({ ...job, ...changed, state: 'paused' });
  expect(restored).not.toHaveProperty('keyFile');
  await prepare('backup repository add offsite /mnt/offsite');
  expect(await restore()).toBe('far restored, nightly present, odd failed');
});
