// Lists of snapshots and disks, and expiries, for an admin and for the member of a project.

import { expect, it } from 'vitest';
import { twoProjects } from './two-projects.ts';

it("lists all snapshots with their space, and shows a member only the project's", async () => {
  const { ann, run, cluster, runVm, addVm } = await twoProjects();
  expect((await run('snapshot list')).out).toMatch(/^There are no snapshots/);
  await runVm('mine', 'host-1', { project: 'shop' });
  await addVm('secret-db', { project: 'secret-team' });
  expect((await run('snapshot create mine a --expires 3d')).out).toContain('expires in 3 days');
  await run('snapshot create secret-db b');
  await cluster.run(20_000);
  expect((await run('snapshot list')).out).toMatch(
    /^VM +NAME .*\nmine +a .* \d+ s +[\d.]+ [KM]iB +in 3 days +ready .*\nsecret-db +b .* never /,
  );
  expect((await ann('GET /v1/snapshots')).body).toMatchObject([{ vmName: 'mine', name: 'a' }]);
  expect((await run('disk list mine')).out.match(/^mine\/\S+/gm)).toEqual(['mine/disk0']);

  const clear = (path: string) => ann(`PATCH /v1/vms/${path}`, { expiresInMs: null });
  expect((await clear('secret-db/snapshots/b')).body.code).toBe('unknown-vm');
  expect((await clear('mine/snapshots/a')).body).toEqual({ snapshot: 'a', expiresInMs: null });
  expect((await ann('PUT /v1/cluster/snapshot-warning', { afterMs: 0 })).status).toBe(403);
  expect((await run('snapshot warn-after 10s')).out).toContain('older than 10s');
  expect((await run('cluster status')).out).toContain('old snapshots');
  const { warnings } = (await ann('GET /v1/cluster')).body;
  expect(warnings).toMatchObject([{ code: 'snapshot-old', subjects: [{ name: 'mine' }] }]);

  expect((await run('snapshot set mine --expires 0')).err).toContain('at least 1s');
  expect((await run('snapshot set mine --expires 12h')).out).toBe(
    'Snapshot a of VM mine expires in 12h.\n',
  );
});
