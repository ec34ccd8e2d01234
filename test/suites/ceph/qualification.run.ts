// The test guests of a qualification in a cluster whose default storage is Ceph.

import { expect, it } from 'vitest';
import { cephLab } from '../../e2e/support/ceph-lab.ts';

const lab = cephLab('qemu');

it('migrates, snapshots and backs up guests on Ceph', { timeout: 900_000 }, async () => {
  const { client } = lab().cluster;
  await client.call('POST /v1/storages/:storage/default', { storage: 'ceph' });
  const only = ['migration', 'snapshot', 'backup'];
  const { id } = await client.call('POST /v1/qualifications', { body: { only } });
  const get = () => client.call('GET /v1/qualifications/:id', { id });
  await expect
    .poll(async () => (await get()).report.outcome, { timeout: 850_000, interval: 1000 })
    .not.toBe('running');
  const { report, legend } = await get();
  expect(legend.details).toEqual([]);
  expect(report.storage).toBe('ceph');
  expect(report.steps.filter(({ step }) => only.includes(step))).toMatchObject(
    only.map(() => ({ status: 'passed' })),
  );
  expect(await client.call('GET /v1/vms')).toEqual([]);
});
