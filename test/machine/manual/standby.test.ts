import { expect, it } from 'vitest';
import { examplesOf } from '../../support/manual-examples.ts';
import { runnerOf } from './manual.ts';
import { Repositories } from './repositories.ts';

type Site = Awaited<ReturnType<Repositories['serve']>>;

/** Each cluster has a virtual clock of its own. */
async function synchronise(...sites: Site[]): Promise<void> {
  const nowMs = Math.max(...sites.map(({ cluster }) => cluster.now())) + 2000;
  for (const { cluster } of sites) await cluster.run(nowMs - cluster.now());
}

/** The VMs `db` and `web` run at the first site, and have a backup. */
async function twoSites() {
  const repositories = new Repositories();
  const [first, second] = [await repositories.serve(), await repositories.serve({ seed: 2 })];
  for (const site of [first, second])
    await site.prepare('backup repository add offsite /mnt/offsite');
  for (const vm of ['db', 'web']) {
    await first.prepare(
      `vm create ${vm} --memory 4G --disk 20G --boot counter --nic bridge=br0 --tags prod`,
      `vm start ${vm}`,
      `backup schedule set ${vm} --calendar minutely --to offsite --keep-last 10`,
      `backup create ${vm} --to offsite`,
    );
  }
  await synchronise(first, second);
  return { first, second };
}

it('operating/standby.md', async () => {
  const { second } = await twoSites();
  await examplesOf('operating/standby.md', runnerOf(second)).rest();
  expect((await second.run('standby show db')).out).toMatch(/Points to keep +5\n\nRECOVERY POINT/);
});

it('operating/site-failover.md', async () => {
  const { first, second } = await twoSites();
  await second.prepare('standby add --tag prod --from offsite');
  const { next, prepare } = examplesOf('operating/site-failover.md', runnerOf(second));
  await next('standby promote --all');
  expect(await prepare('standby promote --all --force')).toContain(
    'db: Schedule default backs it up to offsite: minutely.',
  );
  await second.prepare('backup create db --to offsite', 'backup create web --to offsite');
  await synchronise(first, second);
  await first.prepare('standby demote --tag prod');
  await synchronise(first, second);
  expect(await prepare('standby demote --tag prod')).toContain('db: It is released.');
  await synchronise(first, second);
  const promoted = await prepare('standby promote --tag prod', { on: runnerOf(first) });
  expect(promoted).toMatch(/nothing +planned: cluster virtual has released it/);
  expect(promoted).toMatch(/web +promoted/);
  const { second: untouched } = await twoSites();
  await untouched.prepare('standby add --tag prod --from offsite');
  await next('standby test', { on: runnerOf(untouched) });
});
