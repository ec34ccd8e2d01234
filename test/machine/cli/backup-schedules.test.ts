import { expect, it } from 'vitest';
import { served } from './served-cluster.ts';

it('creates a schedule, changes only what is given, and removes it', async () => {
  const { run } = await served();
  await run('vm create web --memory 96MiB --disk 1GiB');
  const schedule = (line: string) => run(`backup schedule ${line}`);
  expect((await schedule('set web --calendar daily')).err).toContain('give a directory with --to');
  expect((await schedule('set web --calendar 25:00 --to /b')).err).toContain('from 0 to 23');
  expect(
    (await schedule('set web --calendar 02:30 --to /b --key-file /k --keep-last 2 --keep-daily 7'))
      .out,
  ).toContain('Next run: 2026-01-01 02:30 UTC.');

  const changed = await schedule('set web --keep-last 0 --keep-monthly 6 -o json');
  const { calendar, repository, keyFile, keep } = JSON.parse(changed.out);
  expect([calendar, repository, keyFile, keep]).toEqual([
    '02:30',
    '/b',
    '/k',
    { daily: 7, monthly: 6 },
  ]);
  await schedule('set web offsite --calendar weekly --to /c');
  expect((await schedule('list')).out).toMatch(/web +default +02:30 +daily=7,monthly=6 +new/);
  expect((await schedule('remove web')).err).toContain('name one: default, offsite');
  await schedule('remove web default');
  expect((await schedule('run web')).out).toContain('Schedule offsite of VM web is due now');
});
