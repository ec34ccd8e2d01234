// A disk with `backup=no` between two clusters: a switchover carries it, and following never takes it away.

import { expect, it } from 'vitest';
import { SitePair } from './site-pair.ts';

const sizeBytes = 2 ** 20;

it('is empty in the standby VM, moves in a switchover, and stays in the demoted VM', async () => {
  const disks = [{ sizeBytes }, { sizeBytes, backup: false }];
  const pair = await new SitePair().start({ web: { disks } });
  const { first, second } = pair;
  const { spec } = second.manager.vm('web');
  expect(spec.disks[1]).toMatchObject({ name: 'disk1', backup: false });
  expect(spec.standby?.notes).toEqual([expect.stringContaining('is empty or out of date')]);

  expect(await pair.wait(first.demote())).toEqual([]);
  expect(await pair.wait(second.promote())).toEqual([]);
  expect(second.restoredDisks).toContain('disk1');

  const { id, excludedDisks } = await pair.wait(second.backUp());
  expect(excludedDisks).toEqual(['disk1']);
  const demoted = () => first.manager.vm('web').spec;
  await pair.run(120_000, () => demoted().standby?.at?.backup === id);
  expect(demoted().standby?.at?.backup).toBe(id);
  expect(demoted().disks.find(({ name }) => name === 'disk1')).not.toHaveProperty('media');
  expect(first.restoredDisks).not.toContain('disk1');
});
