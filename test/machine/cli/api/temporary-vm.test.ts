// What the API lets users do with the temporary VM of a backup test.

import type { InjectOptions } from 'fastify';
import { expect, it } from 'vitest';
import { ListedCluster, repository } from '../../../virtual/cluster/backup/listed-cluster.ts';
import { appOf, settle } from '../served-cluster.ts';

it('takes nothing that would be deleted with it, and can be stopped', async () => {
  const site = await new ListedCluster().start();
  const { cluster, manager } = site;
  cluster.allowViolation('removed-by-user');
  site.definition = { ...site.definition, boot: 'disk' };
  manager.guestAgents.ping = () => Promise.reject(new Error('No agent'));
  await cluster.wait(manager.backupTests.start({ repository, vm: 'web' }, null));
  const running = () => manager.vms().find(({ power }) => power === 'running');
  await cluster.until(() => running() !== undefined, 20_000);
  const { id, name } = running()!;
  const app = appOf(cluster.machine('host-2'));
  const call = (method: string, path: string, payload: object) =>
    settle(cluster, app.inject({ method, url: `/v1/vms/${path}`, payload } as InjectOptions));
  const refused: Parameters<typeof call>[] = [
    ['PATCH', name, { cpus: 2 }],
    ['POST', `${id}/disks`, { sizeBytes: 2 ** 20 }],
    ['POST', `${name}/disk-imports`, { sizeBytes: 2 ** 20 }],
    ['POST', `${name}/snapshots`, {}],
    ['POST', `${name}/suspend`, {}],
    ['POST', `${name}/restore`, { repository, backup: site.backups[0]?.id }],
  ];
  for (const request of refused)
    expect.soft((await call(...request)).body, request[1]).toContain('it is temporary');
  expect((await call('PATCH', 'web', { cpus: 2 })).statusCode).toBe(200);
  expect((await call('POST', `${name}/stop`, { force: true })).statusCode).toBe(200);
});
