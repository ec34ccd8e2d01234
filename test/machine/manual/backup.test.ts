import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { examplesOf } from '../../support/manual-examples.ts';
import { testFolder } from '../cli/run-cli.ts';
import { runnerOf } from './manual.ts';
import { Repositories } from './repositories.ts';

/** A cluster with the repository `nas`, and the VM `web`, which runs on h1. */
async function withNas() {
  const repositories = new Repositories();
  const api = await repositories.serve();
  await api.prepare(
    'backup repository add nas /mnt/backup',
    'vm create web --memory 2G --disk 20G --boot counter',
    'vm start web --on h1',
  );
  return { ...api, repositories, runner: runnerOf(api) };
}

function secretFiles(): Record<string, string> {
  const folder = testFolder();
  const paths = { 'backup.key': join(folder, 'key'), 's3.env': join(folder, 'credentials') };
  writeFileSync(paths['backup.key'], 'the key of the examples in the manual');
  writeFileSync(paths['s3.env'], 'AWS_ACCESS_KEY_ID=example\nAWS_SECRET_ACCESS_KEY=example\n');
  return paths;
}

it('operating/backup.md', async () => {
  const { runner, prepare, cluster } = await withNas();
  const { next, rest } = examplesOf('operating/backup.md', runner);
  await next('backup create');
  await cluster.run(5000);
  await prepare('backup create web --to nas');
  await rest();
});

it('operating/backup-repositories.md', async () => {
  const repositories = new Repositories();
  const runner = runnerOf(await repositories.serve());
  const { next, prepare } = examplesOf('operating/backup-repositories.md', runner, {
    paths: secretFiles(),
  });
  await next('backup repository add');
  expect(await prepare('backup repository list')).toMatch(/nas +\/mnt\/backup +- +yes/);
  repositories.unmounted.add('h3');
  await next('backup repository check', { status: 1 });
  const withVm = { on: (await withNas()).runner };
  const bucket = 's3://backups/site-a --endpoint https://s3.example.com --lock-days 30';
  const secrets = '--credentials-file s3.env --key-file backup.key';
  expect(await prepare(`backup repository add offsite ${bucket} ${secrets}`, withVm)).toContain(
    'Keep a copy of the key',
  );
  expect(await prepare('backup create web --to offsite', withVm)).toContain('of VM web in offsite');
});

it('operating/backup-jobs.md', async () => {
  const { runner, prepare, run, cluster, repositories } = await withNas();
  await prepare(
    'vm create db --memory 8G --disk 100G',
    'vm create build --memory 4G --disk 40G',
    'vm start db --on h2',
  );
  const { next, rest } = examplesOf('operating/backup-jobs.md', runner);
  await next('backup job set');
  await next('backup job run');
  await cluster.run(30_000);
  await next('backup job list');
  const withoutJob = await withNas();
  await next('backup schedule set', { on: withoutJob.runner });
  expect((await withoutJob.run('backup schedule run web')).out).toContain('is due now');
  await withoutJob.cluster.run(15_000);
  expect((await withoutJob.run('backup schedule list')).out).toMatch(/daily=7,monthly=6 +ok/);
  repositories.unmounted.add('h2');
  await prepare('backup job set nightly --retries 0', 'backup job run nightly');
  await cluster.run(30_000);
  await rest();
  expect((await run('events --type backup.failed --no-follow')).out).toContain(
    '1 of 2 VMs backed up, 1 failed. VM db: h2 could not back up to nas',
  );
});

it('operating/backup-restore.md', async () => {
  const { runner, json, prepare, repositories } = await withNas();
  const { id } = await json('backup create web --to nas');
  const paths = { '20260101-000006-5f3a9c1e': id };
  const { next } = examplesOf('operating/backup-restore.md', runner, { paths });
  await next('backup restore');
  await prepare('vm stop web');
  await next('backup restore');
  const rebuilt = await repositories.serve({ seed: 2 });
  await rebuilt.prepare('backup repository add nas /mnt/backup');
  await next('backup restore --all', { on: runnerOf(rebuilt) });
});

it('operating/live-restore.md', async () => {
  const { runner, json, prepare, run } = await withNas();
  const { id } = await json('backup create web --to nas');
  await prepare('vm stop web', 'vm remove web');
  const paths = { '20260101-000006-5f3a9c1e': id };
  const { next } = examplesOf('operating/live-restore.md', runner, { paths });
  await next('backup restore');
  await expect
    .poll(async () => (await run('vm show web')).out, { timeout: 60_000 })
    .toContain('25% of');
  await next('backup live list');
  expect((await run('backup live cancel web')).err).toContain('All that its guest has written');
  await prepare('backup live cancel web --discard-writes');
  await prepare('vm create other --memory 96MiB --disk 1MiB');
  expect((await run('backup live wait other')).out).toContain('No live restore of VM other');
  expect(await json('backup live list')).toEqual([]);
});

it('operating/backup-files.md', async () => {
  const { runner, prepare } = await withNas();
  await prepare('backup create web --to nas');
  await examplesOf('operating/backup-files.md', runner).rest();
});

it('operating/backup-tests.md', async () => {
  const { runner, prepare } = await withNas();
  await prepare('backup create web --to nas');
  for (const vm of ['db', 'shop']) {
    const after = vm === 'db' ? '' : ' --after db';
    await prepare(
      `vm create ${vm} --memory 2G --disk 1G --boot counter --nic bridge=br0${after}`,
      `backup create ${vm} --to nas`,
    );
  }
  await examplesOf('operating/backup-tests.md', runner).rest();
});
