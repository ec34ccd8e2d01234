// What the API lets users do with a half-imported VM.

import type { InjectOptions } from 'fastify';
import { expect, it } from 'vitest';
import { routeList } from '../../../../src/api/routes/route-list.ts';
import { checkVm } from '../../../../src/api/server/vm/checks.ts';
import { importCancelled } from '../../../../src/manager/services/vm/import.ts';
import { threeHosts } from '../../../virtual/cluster/vm/support.ts';
import { appOf, settle, webVm } from '../served-cluster.ts';

it('lets only its import, a stop and a removal through', async () => {
  const cluster = await threeHosts();
  const { manager } = cluster.machine('host-2');
  const source = { id: 'a'.repeat(32), location: '/ds/web/web.vmx', digest: 'b'.repeat(32) };
  const work = await cluster.wait(manager.importVm({ ...webVm, source }));
  const changes = routeList.filter(({ method, url }) => method !== 'GET' && url.includes('/:vm'));
  const passes = (route: (typeof changes)[number]): boolean => {
    try {
      checkVm(manager, route, { params: { vm: work.vm }, body: {} });
      return true;
    } catch {
      return false;
    }
  };
  const passing = changes.filter(passes).map(({ key }) => key);
  expect(passing.filter((key) => !key.includes('/v1/imports/')).sort()).toEqual([
    'DELETE /v1/vms/:vm',
    'POST /v1/vms/:vm/stop',
  ]);

  const app = appOf(cluster.machine('host-3'));
  const call = (method: string, path: string, payload?: object) =>
    settle(cluster, app.inject({ method, url: `/v1/vms/${path}`, payload } as InjectOptions));
  await cluster.run(1000);
  expect((await call('DELETE', 'web')).statusCode).toBe(409);
  work.abort(importCancelled());
  await expect(cluster.wait(work.done)).rejects.toThrow('cancelled');
  await cluster.run(1000);
  const refused = await call('POST', 'web/disks/disk0/policy', { policy: 'single' });
  expect(refused.body).toContain('only half imported');
  expect((await call('POST', 'web/unpin', {})).body).toContain('only half imported');
  expect((await call('DELETE', 'web')).body).toContain('needs-purge');
  expect((await call('DELETE', 'web?purge=true')).statusCode).toBe(200);
});
