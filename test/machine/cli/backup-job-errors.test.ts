// What a backup job records when a host cannot use the repository.

import { expect, it } from 'vitest';
import { explained } from '../../../src/backup/worker/diagnosis/errors.ts';
import { Repositories } from '../manual/repositories.ts';

const causes = {
  EROFS: 'is read-only (EROFS)',
  EACCES: 'denies access (EACCES)',
  ENOSPC: 'is full',
  EDQUOT: 'is full',
  EHOSTDOWN: 'does not respond (EHOSTDOWN)',
};

it('names the host, the repository and the cause', async () => {
  const repositories = new Repositories();
  const { cluster, prepare, json } = await repositories.serve();
  await prepare(
    'backup repository add nas /mnt/backup',
    'vm create db --memory 1G --disk 1G',
    'vm start db --on h2',
    'backup job set nightly --calendar 02:30 --to nas --retries 0',
  );
  async function errorOfRun(): Promise<string> {
    await prepare('backup job run nightly');
    await cluster.run(15_000);
    return (await json('backup job show nightly')).vms[0].error;
  }
  repositories.unmounted.add('h2');
  expect(await errorOfRun()).toBe(
    'h2 could not back up to nas: There is no backup repository at /mnt/backup, so the share is probably not mounted',
  );
  repositories.unmounted.clear();
  for (const [code, cause] of Object.entries(causes)) {
    const error = Object.assign(new Error(code), { code, syscall: 'write' });
    repositories.writeError = explained(error, '/mnt/backup');
    expect(await errorOfRun()).toBe(
      `h2 could not back up to nas: The repository /mnt/backup ${cause}`,
    );
  }
});
