// A VM's name is not given out twice: not by a host that has just started, and not in another case.

import { expect, it } from 'vitest';
import type { HoldfastError } from '../../../../src/model/errors.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

it('a host whose daemon was started anew does not give a name that is in use', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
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

it('names keep their case, and two VMs cannot differ in case alone', async () => {
  const cluster = await Cluster.started({ hosts: 3 });
  const disks = [{ sizeBytes: MiB }];
  await cluster.makeWeb({ name: 'Web_01.example.com', disks });
  await cluster.makeWeb({ name: 'app', disks, after: ['Web_01.example.com'] });
  const { manager } = cluster.machine('host-2');
  const name = 'web_01.example.com';
  const taken = { code: 'name-in-use', message: expect.stringContaining('Web_01.example.com') };
  await expect(cluster.makeWeb({ name, disks })).rejects.toMatchObject(taken);
  await expect(cluster.wait(manager.changeVm('app', { name }))).rejects.toMatchObject(taken);
  expect(() => manager.vm(name)).toThrow(
    expect.objectContaining({ code: 'unknown-vm', hint: expect.stringContaining('Web_01') }),
  );
  await cluster.wait(manager.changeVm('Web_01.example.com', { name }));
  expect(manager.vm('app').spec.after).toEqual([name]);
});
