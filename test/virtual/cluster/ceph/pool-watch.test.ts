import { expect, it, onTestFinished, vi } from 'vitest';
import { VirtualProvider } from '../../../../src/simulator/world/ceph/provider.ts';
import { storage, WebOnCeph } from './web-on-ceph.ts';

/** Moves the VM's image to the trash, and returns the function that restores it. */
function trash({ ceph }: WebOnCeph): () => void {
  const all = [...ceph.images];
  ceph.images.clear();
  return () => all.map(([name, image]) => ceph.images.set(name, image));
}

const shown = ({ cluster, manager }: WebOnCeph) => cluster.wait(manager.storages.show(storage));

it("warns that a running VM's image is missing, until it is back", async () => {
  const web = await WebOnCeph.running();
  const { cluster, manager } = web;
  const [image] = web.ceph.images.keys();
  const restore = trash(web);
  await cluster.until(() => web.warnings().length > 0, 45_000, 1000);
  await cluster.run(5000);
  const text = `the image ${image} of its disk0 is missing from storage ceph`;
  expect(web.warnings()).toEqual([`vm-image-missing: VM web is not healthy: ${text}`]);
  expect((await cluster.wait(manager.showVm('web'))).survival).toMatchObject({ survives: false });
  expect((await web.why()).findings.map(({ reason }) => reason)).toContain('image-missing');
  expect((await shown(web)).missingImages).toEqual([image]);
  restore();
  await cluster.until(() => web.warnings().length === 0, 45_000, 1000);
});

it('does not shut a guest down for a reboot if its image is missing', async () => {
  const web = await WebOnCeph.running();
  trash(web);
  await expect(web.cluster.wait(web.manager.rebootVm('web'))).rejects.toThrow('is missing');
  await web.writes();
});

it('warns of the missing image of a VM that is off, until the VM is removed', async () => {
  const web = await WebOnCeph.running();
  const { cluster, manager } = web;
  await cluster.wait(manager.stopVm('web', { force: false }));
  trash(web);
  await cluster.until(() => web.warnings().length > 0, 45_000, 1000);
  expect(web.warnings()).toEqual([expect.stringMatching(/^vm-image-missing: VM web cannot start/)]);
  await cluster.wait(manager.removeVm('web'));
  expect(web.warnings()).toEqual([]);
});

it('warns of a pool that is nearly full, and only of the worse problem once it is full', async () => {
  const web = await WebOnCeph.running();
  const { cluster, ceph } = web;
  const { usage } = VirtualProvider.prototype;
  const spy = vi.spyOn(VirtualProvider.prototype, 'usage');
  onTestFinished(() => spy.mockRestore());
  spy.mockResolvedValue({ storedBytes: 90, availableBytes: 10 });
  await cluster.until(() => web.warnings().length > 0, 45_000, 1000);
  expect(web.warnings()).toEqual([expect.stringMatching(/^storage-nearly-full: .* 90% of its/)]);
  expect((await shown(web)).isNearlyFull).toBe(true);
  ceph.rados.setFull(true);
  await cluster.run(5000);
  expect(web.warnings()).toEqual([expect.stringMatching(/^storage-unavailable/)]);
  ceph.rados.setFull(false);
  spy.mockImplementation(usage);
  await cluster.until(() => web.warnings().length === 0, 45_000, 1000);
});
