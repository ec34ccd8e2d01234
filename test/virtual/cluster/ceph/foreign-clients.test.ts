import { expect, it, vi } from 'vitest';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { ImageSession } from '../../../../src/simulator/world/ceph/session.ts';
import { onCeph, WebOnCeph } from './web-on-ceph.ts';

const imageOf = ({ ceph }: WebOnCeph): string => [...ceph.images.keys()][0] ?? '';

async function stopped(): Promise<WebOnCeph> {
  const web = await WebOnCeph.running();
  await web.cluster.wait(web.manager.stopVm('web', { force: true }));
  return web;
}

const start = ({ cluster, manager }: WebOnCeph, force = false) =>
  cluster.wait(manager.startVm('web', { force }));

it("refuses a user's start while another client has the image open", async () => {
  const web = await stopped();
  const { address } = web.ceph.openForeign(imageOf(web));
  await expect(start(web)).rejects.toMatchObject({
    message: expect.stringContaining(`is in use by ${address}`),
    hint: expect.stringContaining('`holdfast vm start web --force`'),
    details: { kind: 'image-in-use' },
  });
  expect(web.cluster.boots('web')).toBe(1);
  web.ceph.closeForeign(imageOf(web));
  await web.cluster.run(1000);
  await start(web);
  expect(web.events('vm.imageShared')).toEqual([]);
});

it('starts beside the other client with force, and does not fence it', async () => {
  const web = await stopped();
  const { address } = web.ceph.openForeign(imageOf(web));
  await start(web, true);
  await web.writes();
  await web.cluster.wait(web.manager.rebootVm('web'));
  expect(web.events('vm.imageShared')).toEqual(Array(2).fill(expect.stringContaining(address)));
  expect(web.ceph.rados.isBlocklisted(address)).toBe(false);
});

it.each(['start', 'hot-plug'])(
  'fences the silent owner of the lock of an adopted image, which could come back, at a %s',
  async (when) => {
    const web = await WebOnCeph.empty();
    const image = web.ceph.addImage('legacy', 2 ** 23);
    const former = web.ceph.openForeign('legacy');
    image.lockOwner = former;
    image.watches.delete(former);
    const legacy = { storage: onCeph.storage, image: 'legacy' };
    await web.cluster.runWeb({ disks: [when === 'start' ? legacy : onCeph] });
    if (when === 'hot-plug') {
      const task = await web.cluster.wait(web.manager.addDisk('web', legacy, null));
      await web.cluster.wait(web.manager.tasks.resultOf(task));
    }
    await web.writes();
    expect(web.ceph.rados.isBlocklisted(former.address)).toBe(true);
  },
);

it("does not take another VM's guest for its own, if that opens the image during the launch", async () => {
  const web = await stopped();
  const { cluster, ceph, manager } = web;
  const image = ceph.image(imageOf(web));
  await cluster.makeWeb({ name: 'child', disks: [onCeph] });
  await cluster.wait(manager.startVm('child', {}));
  const [child] = ceph.watchers([...ceph.images.values()][1]!);
  cluster.world.observe({
    reached(_, { at }) {
      if (at === 'guest.starting')
        image.watches.set(child!, { heardMs: Infinity, writesInFlight: 0 });
    },
  });
  await start(web);
  image.evict(child!);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.wait(manager.removeVm('web'));
  expect(ceph.rados.isBlocklisted(child!.address)).toBe(false);
});

it("does not fence another VM's guest that has opened the image during a failed launch", async () => {
  const web = await stopped();
  const { cluster, ceph, manager } = web;
  const image = ceph.image(imageOf(web));
  await cluster.makeWeb({ name: 'child', disks: [onCeph] });
  await cluster.wait(manager.startVm('child', {}));
  const [child] = ceph.watchers([...ceph.images.values()][1]!);
  vi.spyOn(ImageSession.prototype, 'open').mockImplementationOnce((_, done) => {
    image.watches.set(child!, { heardMs: Infinity, writesInFlight: 0 });
    done(new HoldfastError('guest-failed', 'QEMU has exited'));
  });
  await start(web, true);
  expect(ceph.rados.isBlocklisted(child!.address)).toBe(false);
});

it('does not let another client block a failover', async () => {
  const web = await WebOnCeph.running();
  web.ceph.openForeign(imageOf(web));
  web.cluster.machine('host-1').crash();
  await web.restarted(30_000);
  expect(web.events('vm.imageShared')).toHaveLength(1);
});

it('does not take the guest of a failed launch for another client', async () => {
  const web = await stopped();
  const { open } = ImageSession.prototype;
  const failure = new HoldfastError('guest-failed', 'QEMU has exited after it opened the image');
  vi.spyOn(ImageSession.prototype, 'open').mockImplementationOnce(function (
    this: ImageSession,
    isReadOnly,
    done,
  ) {
    open.call(this, isReadOnly, () => done(failure));
  });
  expect((await start(web)).warning).toContain('QEMU has exited');
  await web.writes();
});

it.each([false, true])(
  'outwaits the guest of a host that lost Ceph during its launch; beside another client: %s',
  async (isShared) => {
    const web = await stopped();
    const { open } = ImageSession.prototype;
    vi.spyOn(ImageSession.prototype, 'open').mockImplementationOnce(function (
      this: ImageSession,
      isReadOnly,
      done,
    ) {
      open.call(this, isReadOnly, (error) => {
        done(error);
        web.ceph.rados.cut(this.client.host);
        if (isShared) web.ceph.openForeign(imageOf(web));
      });
    });
    if (isShared) {
      await expect(start(web)).rejects.toMatchObject({ details: { kind: 'image-in-use' } });
      return;
    }
    expect((await start(web)).warning).toContain('An attempt on another host failed');
    await web.writes();
  },
);

it('does not take the sources of several quick migrations for other clients', async () => {
  const web = await WebOnCeph.running();
  const { cluster, manager } = web;
  for (const to of ['host-2', 'host-3', 'host-1', 'host-2']) {
    await cluster.wait(manager.migrations.start('web', { to: hostId(to) }));
    await cluster.until(() => cluster.running('web').join() === to, 20_000);
    await cluster.run(1500);
  }
  await cluster.wait(manager.stopVm('web', { force: true }));
  await start(web);
  await web.writes();
});
