// A VM's swap, from the command line to the first page that its guest finds.

import { expect, it, onTestFinished, vi } from 'vitest';
import { HoldfastError } from '../../../src/model/errors.ts';
import { limitsByDisk } from '../../../src/model/vm/effective-limits.ts';
import { swapHeader } from '../../../src/model/vm/swap.ts';
import { DiskSets } from '../../../src/runner/disk-changes/disk-set.ts';
import { connectOnce } from '../../../src/simulator/world/copies/connection.ts';
import { storage, WebOnCeph } from '../../virtual/cluster/ceph/web-on-ceph.ts';
import { Repositories } from '../manual/repositories.ts';
import { twoProjects } from './projects/two-projects.ts';
import { type Served, served } from './served-cluster.ts';

const MiB = 2 ** 20;
const create = 'vm create web --memory 96M --disk 4M --swap 32M';

function withSwap<Host extends Served>(host: Host) {
  const { cluster, manager, run } = host;
  const ok = async (...lines: string[]) => {
    for (const line of lines) {
      const { status, err } = await run(line);
      expect([line, status === 0 ? '' : err]).toEqual([line, '']);
    }
    await cluster.run(3000);
  };
  const object = (vm = 'web') => manager.object(`${vm}/swap`);
  /** Uses the swap as the guest would. */
  async function using(work, vm = 'web') {
    const { streams } = cluster.machine(cluster.running(vm)[0]).virtual;
    const socket = `${manager.vm(vm).id}/swap`;
    const client = await cluster.wait(connectOnce(streams, socket, 'swap'));
    return cluster.wait(work(client)).finally(() => client.close());
  }
  const page = async (number: number, vm = 'web') =>
    Buffer.from(await using((client) => client.read(number * 4096, 4096), vm));
  const swapOut = (vm = 'web') => using((client) => client.write(0, Buffer.alloc(8192, 7)), vm);
  /** Overwrites the header afterwards, so that the next check needs a new one. */
  async function expectNew(sizeMiB: number, vm = 'web') {
    expect(object(vm)).toMatchObject({ sizeBytes: sizeMiB * MiB, voters: cluster.running(vm) });
    expect((await page(0, vm)).equals(swapHeader(sizeMiB * MiB))).toBe(true);
    expect((await page(1, vm)).equals(Buffer.alloc(4096))).toBe(true);
    await swapOut(vm);
  }
  const names = (vm = 'web') => manager.vm(vm).spec.disks.map(({ name }) => name);
  return { ...host, ok, object, page, expectNew, names };
}

it('is new after a reboot, a change of its size, a revert and a failover, and goes with its setting', async () => {
  const { ok, run, expectNew, crash, cluster, names, manager } = withSwap(await served());
  await ok(create, 'vm start web --on host-2');
  await expectNew(32);
  await ok('snapshot create web small', 'disk add web 4M', 'vm reboot web');
  await expectNew(32);
  expect(names()).toEqual(['disk0', 'disk1', 'swap', expect.stringContaining('disk0')]);
  await ok('vm set web --swap 48M');
  expect(manager.vm('web').pending).toMatchObject([{ field: 'swapBytes' }]);
  await ok('vm reboot web');
  await expectNew(48);
  expect((await run('vm show web')).out).toMatch(/swap.* 48 MiB/i);
  await ok('snapshot revert web small --yes');
  await expectNew(32);
  await ok('vm stop web', 'vm start web --on host-2', 'vm set web --swap 64M');
  await crash('host-2');
  await cluster.until(() => cluster.running('web').length === 1, 5000);
  await expectNew(64);
  await ok('vm set web --unset swap', 'vm reboot web');
  expect((await run('bin list')).out).not.toContain('swap');
  expect([names().includes('swap'), cluster.running('web').length]).toEqual([false, 1]);
});

it('is in no backup or clone, and is new in a copy, after a restore and after the recycle bin', async () => {
  const repositories = new Repositories();
  const { ok, expectNew, names, cluster } = withSwap(await repositories.serve());
  cluster.allowViolation('no-lost-write'); // it does not know the content of a copy's first disk
  await ok(create, 'vm start web', 'backup repository add nas /mnt/backup');
  await expectNew(32);
  await ok('backup create web --to nas');
  const [{ backup }] = repositories.byPath.get('/mnt/backup').backups.values();
  const { id, disks } = backup;
  expect(disks.map(({ name }) => name)).toEqual(['disk0']);
  await ok('vm clone web copy', `backup restore ${id} --from nas --as restored`);
  for (const vm of ['copy', 'restored']) {
    expect(names(vm)).toEqual(['disk0']);
    await ok(`vm start ${vm}`);
    await expectNew(32, vm);
  }
  await ok('vm stop web', `backup restore ${id} --from nas --replace web --yes`, 'vm start web');
  await expectNew(32);
  await ok('vm stop web', 'vm remove web', 'bin restore web', 'vm start web');
  await expectNew(32);
});

it('keeps its content through a migration and a suspend, and rules out a snapshot with memory', async () => {
  const { ok, run, expectNew, object, page, cluster } = withSwap(await served());
  await ok(create, 'vm start web --on host-2');
  await expectNew(32);
  const first = object().object;
  await ok('vm migrate web --to host-3', 'vm set web --unset swap');
  await cluster.until(() => object().voters.join() === 'host-3', 20_000);
  expect((await run('snapshot create web hot --memory')).err).toContain('may be in its swap');
  await ok('vm suspend web', 'vm resume web --on host-1');
  expect([object().object, cluster.boots('web')]).toEqual([first, 1]);
  for (const number of [0, 1]) expect((await page(number))[0]).toBe(7);
});

it('is left alone by a guest that resumes from before the swap', async () => {
  const { ok, expectNew, cluster, manager } = withSwap(await served());
  await ok(
    'vm create web --memory 96M --disk 4M',
    'vm start web',
    'snapshot create web hot --memory',
  );
  await ok('vm set web --swap 32M', 'vm reboot web');
  await expectNew(32);
  await ok('snapshot revert web hot --yes');
  expect([cluster.boots('web'), cluster.running('web').length]).toEqual([2, 1]);
  expect(manager.vm('web').spec.swapBytes).toBeUndefined();
  await ok('vm migrate web', 'vm reboot web');
  expect(manager.objects({}).map(({ label }) => label)).not.toContain('swap');
});

it('does not hold up a start if it cannot be made, and a former one gets a new header', async () => {
  const { ok, expectNew, page, names, cluster } = withSwap(await served());
  const events: string[] = [];
  cluster.world.observe({ emitted: (_, { text }) => events.push(text) });
  const change = vi.spyOn(DiskSets.prototype, 'change');
  onTestFinished(() => change.mockRestore());
  const full = new HoldfastError('no-capacity', 'all devices are full');
  await ok(create);
  change.mockRejectedValueOnce(full);
  await ok('vm start web');
  expect([names(), cluster.running('web').length]).toEqual([['disk0'], 1]);
  expect(events).toContain('VM web starts without its swap: all devices are full');
  await ok('vm reboot web');
  await expectNew(32);
  change.mockRejectedValueOnce(full);
  await ok('vm set web --swap 64M', 'vm reboot web');
  expect((await page(0)).equals(swapHeader(32 * MiB))).toBe(true);
});

it('is in the built-in store for a VM on Ceph', async () => {
  const { ok, expectNew, crash } = withSwap(await served((await WebOnCeph.empty()).cluster));
  await ok(`vm create web --memory 96M --disk 16M,storage=${storage} --swap 32M`);
  await ok('vm start web --on host-2');
  await expectNew(32);
  await crash('host-2');
  await ok();
  await expectNew(32);
});

it("follows a VM file, counts once against a quota, and gets the project's I/O limits", async () => {
  const { ok, run, file, expectNew, manager } = withSwap(await twoProjects());
  const apply = (swap: string) =>
    run(
      `apply -f ${file('vm.yaml', `{name: web, project: shop, memory: 96M, policy: tin, disks: [4M], ${swap}}`)}`,
    );
  await ok('policy create tin --failures-to-tolerate 1 --iops 20');
  await ok('project set shop --policies tin --disk 36M');
  expect((await apply('swap: 33M')).err).toContain('disk quota');
  expect((await apply('swap: 32M')).status).toBe(0);
  await ok('vm start web');
  await expectNew(32);
  expect(limitsByDisk(manager.vm('web').spec.disks).swap).toEqual({ iops: 20 });
  expect((await apply('swap: 32M')).out).toContain('1 unchanged');
  expect((await run('vm set web --swap 33M')).err).toContain('disk quota');
  expect((await apply('')).status).toBe(0);
  expect((await run('disk add web 4M,policy=tin')).err).toContain('disk quota');
  await ok('vm reboot web', 'disk add web 4M,policy=tin');
});

it('refuses what cannot work', async () => {
  const { ok, run } = withSwap(await served());
  await ok(create, 'vm start web');
  for (const [line, error] of [
    ['vm set web --swap 1M', 'from 16MiB'],
    ['vm set web --os windows', 'Windows cannot use'],
    ['disk resize web/swap 64M', '--swap'],
    ['disk remove web/swap --yes', '--unset swap'],
    ['disk set-policy web/swap mirror', 'scratch disk'],
    ['vm set web --disk swap --required yes', 'scratch disk'],
  ])
    expect((await run(line)).err, line).toContain(error);
});
