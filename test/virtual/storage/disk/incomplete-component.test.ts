import { expect, it } from 'vitest';
import { componentId, epoch, type HostId } from '../../../../src/model/ids.ts';
import { DiskWorld } from '../../../support/disk-world.ts';

it('removes a component that is still being made when its disk has no use for it any more', async () => {
  const world = new DiskWorld({ seed: 1 });
  await world.start();
  const [one, , three] = world.hosts as [HostId, HostId, HostId];
  const device = world.disk(three);
  device.latencyMs = () => 1000;
  const component = componentId('disk.m1.s0.e1o1n1');
  const request = { component, object: 'disk', sizeBytes: 4096 };
  const making = world.running.get(one)?.peer.ask(three, 'component.create', request, 60_000);
  await world.clock.run(100);
  const openedAnew = { ...world.record, fence: { epoch: epoch(2), open: 1 } };
  world.running.get(three)?.store.objectChanged(openedAnew, world.record);
  await world.clock.wait(making as Promise<unknown>, 60_000);
  await world.clock.run(20_000);
  expect([...device.files.keys()].filter((name) => name.includes(component))).toEqual([]);
});
