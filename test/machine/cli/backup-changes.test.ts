// A change of a schedule or job loses no backup and no encryption that it does not name.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { MemoryRepository } from '../../virtual/cluster/standby/history/memory-repositories.ts';
import { Repositories } from '../manual/repositories.ts';
import { testFolder } from './run-cli.ts';

describe.each(['backup job set nightly', 'backup schedule set db'])('%s', (set) => {
  async function served() {
    const repositories = new Repositories();
    repositories.byPath.set('/mnt/plain', new MemoryRepository('plain'));
    const host = await repositories.serve();
    const key = join(testFolder(), 'key');
    writeFileSync(key, `${'k'.repeat(43)}=\n`);
    await host.prepare(
      `backup repository add nas /mnt/backup --key-file ${key}`,
      `backup repository add far /mnt/offsite --key-file ${key}`,
      'backup repository add plain /mnt/plain',
      'vm create db --memory 1G --disk 1G',
      `${set} --calendar 02:30 --to nas --keep-last 5 --keep-monthly 6 --copy-to far`,
    );
    return host;
  }

  it('adds a first rule for the copies to those that they have followed', async () => {
    const { json } = await served();
    expect(await json(`${set} --keep-last 4`)).not.toHaveProperty('copyKeep');
    const { copyKeep } = await json(`${set} --copy-keep-daily 30`);
    expect(copyKeep).toEqual({ last: 4, daily: 30, monthly: 6 });
  });

  it('moves to a plain repository only on request', async () => {
    const { run, json } = await served();
    for (const to of ['plain', '/srv/new'])
      expect((await run(`${set} --to ${to}`)).err).toContain('are encrypted, and those in');
    expect(await json(`${set} --to plain --no-key-file`)).toMatchObject({ repository: 'plain' });
  });
});
