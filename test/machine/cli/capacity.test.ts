// The commands for capacity, through a real API server, on a cluster on virtual time.

import { Value } from 'typebox/value';
import { expect, it } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import { BalancePlanSchema, WhatIfSchema } from '../../../src/schema/cluster/capacity.ts';
import { ClusterStatusSchema } from '../../../src/schema/cluster/cluster.ts';
import { Cluster } from '../../support/cluster.ts';
import { served } from './served-cluster.ts';

it('shows what failures would cost, guards the reserve and balances', async () => {
  const cluster = new Cluster({ hosts: 3, sites: ['east', 'east', 'west'] });
  const { manager, run, json } = await served(cluster);
  const hosts = cluster.machines.map(({ name }) => name);
  for (const [name, gibibytes] of Object.entries({ web: 1, db: 1, big: 8 })) {
    const size = { cpus: 4, memoryBytes: gibibytes * 2 ** 30, disks: [{ sizeBytes: 2 ** 22 }] };
    await manager.createVm({ name, hosts, protected: name !== 'web', ...size });
    if (gibibytes === 1) await manager.startVm(name, { on: hostId('host-1') });
    cluster.world.load(name).setCpuShare(0.75, cluster.world.time.now());
  }
  await cluster.run(21_000);

  expect(await run('cluster what-if --check')).toMatchObject({
    status: 1,
    out: expect.stringMatching(
      /host-1 +1 +1 +0 +web \(unprotected\)\n.*site east +0 +2 +3 +db \(storage\).*--site east/s,
    ),
  });
  expect(await run('cluster what-if host-1 --check')).toMatchObject({ status: 0 });
  expect((await run('cluster what-if host-2 host-3')).out).toMatch(
    /db +host-1 +storage +disk0 needs a majority of its hosts, and would lose host-2, host-3/,
  );
  expect((await run('cluster what-if --site north')).err).toContain('The sites are east, west.');
  expect((await run('cluster what-if host-9')).err).toContain('There is no host host-9');
  expect(Value.Errors(WhatIfSchema, await json('cluster what-if --pairs'))).toEqual([]);
  expect(Value.Errors(ClusterStatusSchema, await json('cluster status'))).toEqual([]);
  expect((await run('cluster status')).out).toMatch(
    /Tolerates +1 host failure; if host-1 and host-2/,
  );

  expect((await run('host list')).out).toMatch(/host-1 .* 75% +25% /);
  expect(Value.Errors(BalancePlanSchema, await json('cluster balance --only vms'))).toEqual([]);
  expect((await run('cluster balance --apply')).out).toMatch(/75% -> 38%.*is running on host-2/s);
  expect([...cluster.running('web'), ...cluster.running('db')].sort()).toEqual([
    'host-1',
    'host-2',
  ]);

  expect((await run('cluster admission --action refuse')).out).toMatch(/State +holds/);
  expect(await run('vm start big')).toMatchObject({
    status: 1,
    err: expect.stringContaining('Starting VM big would break the reserve for 1 host failure'),
  });
  await run('cluster admission --action warn');
  expect((await run('vm start big')).err).toContain('warning: VM big breaks the reserve');
  expect((await run('cluster status --check')).out).toContain(
    'The reserve for 1 host failure is broken',
  );
  expect((await run('cluster admission --off')).out).toBe('Admission control is off.\n');
});
