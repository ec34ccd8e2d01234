// A disk's export and its overlays, where the record and the open objects differ.

import { expect, it } from 'vitest';
import { overlaysOf } from '../../../../src/model/snapshots/chain.ts';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

const single = { failuresToTolerate: 0, stripes: 1 };

it('gives a disk with overlays no qcow2 layer, whatever level its host has heard of', async () => {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] });
  await web.create('a');
  Object.assign(web.cluster.workload, { forcesQcow2: true });
  await web.create('b');
  expect(overlaysOf(web.owner.manager.vm('web').spec, 'disk0')).toHaveLength(2);
});

it('takes no snapshot that lacks the writes for which an adopted guest has waited', async () => {
  const web = await webWithSnapshots(true, {
    disks: [
      { sizeBytes: MiB, policy: single },
      { sizeBytes: MiB, policy: single, required: false },
    ],
    objectHosts: { disk0: ['host-1'], disk1: ['host-2'] },
  });
  const { cluster, owner } = web;
  const away = cluster.machine('host-2');
  await cluster.run(3000);
  away.killDaemon();
  await cluster.run(3000);
  owner.killDaemon();
  await owner.boot();
  await cluster.run(3000);
  await away.boot();
  const isAccessible = () => owner.manager.object('web/disk1').accessible.accessible;
  await cluster.until(isAccessible, 5000, 1);
  const hasData = (file: string) => away.disk.bytesOf(file).subarray(0, MiB).some(Boolean);
  const usedAtHold: number[] = [];
  cluster.world.observe({
    reached(_, { at }) {
      if (at !== 'snapshot.held') return;
      const files = [...away.disk.files.keys()].filter((one) => one.endsWith('.data'));
      usedAtHold.push(files.filter(hasData).length);
    },
  });
  const early = await web.outcome(web.snapshots().create('web', { name: 'a' }, null));
  await web.writes();
  if (early !== null) await web.create('a');
  expect(usedAtHold).toEqual([1]);
});

it('recovers the space that a guest has got from an unsettled resize', async () => {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] });
  const { cluster, owner } = web;
  await web.create('a');
  void owner.manager.resizeDisk('web', 'disk0', { addBytes: MiB }, null);
  await cluster.until(() => owner.guest('web').diskSizes.sizeOf('disk0') > MiB, 5000, 0.1);
  const last = cluster.machine(
    owner.manager.object('web/disk0').components.find(({ host }) => host !== owner.name)!.host,
  );
  for (const machine of cluster.machines) if (machine !== last) machine.crash();
  await cluster.run(8000);
  expect(last.manager.vm('web').spec.disks[0]).toMatchObject({ sizeBytes: MiB });
  const request = { name: 'web2', acceptDataLoss: true };
  const { vm } = await cluster.wait(last.manager.recoverVm('web', request));
  expect(vm.spec.disks).toMatchObject([{ sizeBytes: 2 * MiB }]);
});
