// When a guest's VM generation id changes, and that copies of a VM keep its freeze setting.

import { expect, it } from 'vitest';
import { suspendableWeb } from '../saved-memory/suspendable-web.ts';

it('keeps the id across a suspend and a failover, and changes it at each revert and in each copy', async () => {
  const web = await suspendableWeb({ freeze: false });
  const { cluster, owner } = web;
  const ids = new Set<string>();
  async function countIds(name = 'web'): Promise<number> {
    await cluster.run(600);
    const { id, spec } = owner.manager.vm(name);
    expect(spec).toMatchObject({ freeze: false, generation: expect.any(Number) });
    return ids.add(`${id} ${spec.generation}`).size; // the driver hashes these two
  }
  await countIds();
  await web.createWithMemory('a');
  await web.suspend();
  await web.resume('host-2');
  cluster.machine('host-2').crash();
  await web.writes();
  await cluster.machine('host-2').boot();
  await cluster.run(5000);
  expect(await countIds()).toBe(1);

  for (const count of [2, 3]) {
    await web.revert('a');
    expect(await countIds()).toBe(count);
  }
  await cluster.wait(owner.manager.stopVm('web', { force: true }));
  await cluster.wait(owner.manager.changeVm('web', { newGeneration: true }));
  expect(await countIds()).toBe(4);

  await web.remove('a', true);
  expect(await web.outcome(owner.manager.cloneVm('web', { name: 'clone' }, null))).toBeNull();
  expect(await countIds('clone')).toBe(5);

  for (const name of ['host-2', 'host-3']) cluster.machine(name).crash();
  await cluster.run(8000);
  const policy = { failuresToTolerate: 0, stripes: 1 };
  await cluster.wait(
    owner.manager.recoverVm('web', { name: 'copy', policy, acceptDataLoss: true }),
  );
  expect(await countIds('copy')).toBe(6);
});
