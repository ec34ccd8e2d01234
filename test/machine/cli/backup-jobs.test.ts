// `backup job` on a simulated cluster.

import { expect, it } from 'vitest';
import { served } from './served-cluster.ts';

it('creates a job, changes only what is given, and removes it', async () => {
  const { run } = await served();
  for (const name of ['web', 'db', 'old'])
    await run(`vm create ${name} --memory 96MiB --disk 1GiB`);
  const job = (line: string) => run(`backup job ${line}`);
  expect((await job('set all --calendar daily')).err).toContain('give a directory with --to');
  const create = 'set all --calendar 02:30 --to /b --keep-daily 7';
  expect((await job(`${create} --exclude wbe`)).err).toContain('wbe');
  expect((await job(`${create} --project shop`)).err).toContain('no project shop');
  expect((await job(`${create} --exclude db,old --parallel 2`)).out).toBe(
    'Backup job all backs up all VMs (1 now, 2 excluded) to /b, and keeps daily=7. Next run: 2026-01-01 02:30 UTC.\n',
  );
  await run('vm remove old --yes');
  expect((await job('set all --include web')).err).toContain('does not exclude VM web');
  expect((await job('set all --include db --tag gold')).err).toContain('covers no VM yet');
  expect(JSON.parse((await job('set all --no-tag --retries 0 -o json')).out)).toMatchObject({
    calendar: '02:30',
    keep: { daily: 7 },
    parallel: 2,
    retries: 0,
    excludedNames: [null],
    vms: [{ vmName: 'db' }, { vmName: 'web' }],
  });
  expect((await job('list')).out).toMatch(/all +all VMs +2 +02:30 +daily=7 +new/);
  expect((await job('show all')).out).toMatch(/\(removed\)[^]*web +new +- +2026-01-01 02:30/);
  expect((await run('backup schedule list -o json')).out.trim()).toBe('[]');

  await job('pause all');
  expect((await job('run all web')).err).toContain('holdfast backup job resume all');
  await job('resume all');
  expect((await job('run all web')).out).toContain('is due now for VM web');
  await job('remove all');
  expect((await job('show all')).err).toContain('There is no backup job all');
  expect((await job('list web')).out).toBe('No backup job covers VM web.\n');
});
