// What becomes of a VM's PCI and USB devices at a second site, and after its way back.

import { expect, it } from 'vitest';
import { addPool } from '../../../support/device-pools.ts';
import { SitePair } from './site-pair.ts';

it('maps pools, explains an empty one, and has the devices again after the failback', async () => {
  const pair = await new SitePair().start();
  const { first, second } = pair;
  const hosts = first.machines.map(({ name }) => name);
  await addPool(first, 'gpu', 'gpu', hosts);
  await addPool(second, 'spare', 'gpu', []);
  await pair.wait(first.manager.changeVm('web', { pci: ['gpu'] }));
  const follow = async () => {
    await pair.wait(first.backUp());
    await pair.wait(second.manager.standbys.catchUp('web'));
    return second.manager.vm('web').spec;
  };
  const unmapped = await follow();
  expect(unmapped.pci).toBeUndefined();
  expect(unmapped.standby?.notes).toEqual([
    "It lacks the original's PCI device from pool gpu, because there is no PCI pool gpu",
  ]);
  const set = (pools) => pair.wait(second.manager.standbys.set('web', { pools }));
  await expect(set({ gpu: 'other' })).rejects.toMatchObject({ code: 'unknown-pool' });
  await set({ gpu: 'spare' });
  expect((await follow()).pci).toEqual(['spare']);

  expect(await pair.wait(first.demote())).toEqual([]);
  const promotion = second.manager.promotions.start({ vms: [{ vm: 'web' }] }, () => true, null);
  const { vms } = await pair.wait(second.result(promotion));
  expect(vms[0]?.error?.todo).toContain('`holdfast vm set web --unset pci`');
  await pair.wait(second.manager.changeVm('web', { pci: [] }));
  expect(await pair.wait(second.promote())).toEqual([]);

  expect(await pair.wait(second.demote())).toEqual([]);
  expect(await pair.wait(first.promote())).toEqual([]);
  expect(first.manager.vm('web').spec.pci).toEqual(['gpu']);
});
