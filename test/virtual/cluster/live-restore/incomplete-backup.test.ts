// Whatever makes a VM from a backup that lacks blocks needs consent, and says what it lacks.

import { expect, it } from 'vitest';
import { ended } from '../tasks/support.ts';
import { RestoredWeb } from './restored-web.ts';

it('needs a salvage in a test, in a live restore, and in a live restore over a VM', async () => {
  const web = await RestoredWeb.backedUp();
  const { cluster, manager, kept } = web;
  cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  cluster.allowViolation('no-lost-write'); // it does not know the content of a test's temporary VM
  const lacks = { bytes: 4096, ranges: [{ disk: 'disk0', offsetBytes: 81920, lengthBytes: 4096 }] };
  Object.assign(web.backup.backup, { lacks });
  const plain = { repository: kept.path, backup: kept.newestOf('web') };
  for (const begin of [
    () => cluster.wait(manager.backupTests.start(plain, null)),
    () => web.begin(),
    () => web.begin({ live: false }),
  ])
    await expect(begin()).rejects.toThrow('lacks 4 KiB');
  const request = { ...plain, salvage: true };
  const told = expect.arrayContaining([expect.stringContaining('Its backup lacks 4 KiB')]);
  kept.blockMs = 10;
  const tested = await ended(
    cluster,
    manager,
    manager.backupTests.start({ ...request, timeoutMs: 1000 }, null),
  );
  expect(tested.warning).toContain('Its backup lacks 4 KiB');
  expect((await ended(cluster, manager, await web.begin({ salvage: true }))).result).toMatchObject({
    notes: told,
  });
  await web.merged();
  await web.stop();
  const refused = manager.restores.inPlace('web', plain, () => null, null);
  await expect(cluster.wait(refused)).rejects.toThrow('lacks 4 KiB');
  const replaced = manager.restores.inPlace('web', { ...request, live: true }, () => null, null);
  expect((await ended(cluster, manager, replaced)).result).toMatchObject({ notes: told });
});
