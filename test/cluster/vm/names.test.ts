// A host that has just started, and does not know all VMs yet, does not give out a VM's name twice.

import { expect, it } from 'vitest';
import type { HoldfastError } from '../../../src/model/errors.ts';
import { Cluster } from '../../support/cluster.ts';

const MiB = 2 ** 20;

it('a host whose daemon was started anew does not give a name that is in use', async () => {
  const cluster = new Cluster({ hosts: 4 });
  await cluster.start();
  const disks = [{ sizeBytes: 4 * MiB }];
  await cluster.makeWeb({ disks });
  const four = cluster.machine('host-4');
  four.killDaemon();
  await four.boot();
  const make = () =>
    cluster.wait(
      four.manager.createVm({ name: 'web', memoryBytes: 96 * MiB, disks }).then(
        () => 'made',
        ({ code }: HoldfastError) => code,
      ),
    );
  let outcome = await make();
  // It has to hear the other hosts first.
  for (; outcome === 'policy-unsatisfiable'; outcome = await make()) await cluster.run(10);
  await cluster.run(3000);
  expect(cluster.machine('host-1').manager.vms()).toHaveLength(1);
  expect(outcome).toBe('name-in-use');
});
