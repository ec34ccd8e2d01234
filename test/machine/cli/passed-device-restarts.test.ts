// What the command line says before it restarts a VM with a PCI device.

import { expect, it } from 'vitest';
import { addPool } from '../../support/device-pools.ts';
import { served } from './served-cluster.ts';

it('names the restart, and needs its own flag in a script', async () => {
  const { run, cluster } = await served();
  await addPool(cluster, 'nic', 'nic', ['host-1', 'host-2']);
  await run('vm create router --memory 96M --disk size=1M --pci nic');
  await run('vm start router --on host-1');
  const told = 'pool nic. It is shut down, and starts again on host-2.';
  expect((await run('host prepare-restart --for 1s')).out).toContain(
    'killed if the restart takes longer: router',
  );
  expect((await run('host ok-to-stop host-1')).err).toContain(told);
  const refused = await run('host maintenance on host-1');
  expect([refused.status, refused.out]).toEqual([
    1,
    expect.stringContaining('host-1 --allow-restart`'),
  ]);
  expect(cluster.running('router')).toEqual(['host-1']);
  expect(await run('host maintenance on host-1 --allow-restart')).toMatchObject({
    status: 0,
    err: expect.stringContaining(told),
  });
});
