// A VM that has lost more hosts than its policy tolerates is recovered as a new one, and the original is left as it is.

import { expect, it } from 'vitest';
import { recoverVmTask } from '../../../../src/manager/request-tasks/vm-tasks.ts';
import { HoldfastError } from '../../../../src/model/errors.ts';
import { Control } from '../../../../src/model/operations/control.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { Cluster, type Machine } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';
import { MiB, threeHosts } from './support.ts';

const sizeBytes = 7 * MiB + 8192;
const blockBytes = 4096;
/** In each stripe, at the edges of chunks, and at the very end. */
const offsets = [0, MiB - blockBytes, MiB, 2 * MiB + 65_536, 6 * MiB, sizeBytes - blockBytes];
const program = { receive: (callback: () => void) => callback() };
const consent = { name: 'web2', acceptDataLoss: true };

async function withDisk<T>(
  cluster: Cluster,
  on: Machine,
  vm: string,
  use: (client: NbdClient) => Promise<T>,
): Promise<T> {
  const socket = `/s/${vm}.sock`;
  const service = await cluster.wait(
    on.manager.serveDisk(vm, { disk: 'disk0', socket, readOnly: false, onEnded() {} }),
  );
  const client = new NbdClient(cluster.world.time, on.virtual.streams, socket, program);
  const result = await cluster.wait(use(client));
  await cluster.run(5000); // until the write-intent bits are cleared
  client.close();
  await cluster.wait(service.close());
  await cluster.run(1000);
  return result;
}

function image(mark: number): Uint8Array {
  const bytes = new Uint8Array(sizeBytes);
  offsets.forEach((offset, index) => bytes.fill(mark + index, offset, offset + blockBytes));
  return bytes;
}

function write(cluster: Cluster, on: Machine, mark: number): Promise<unknown> {
  const bytes = image(mark);
  const one = (client: NbdClient, at: number) =>
    new Promise((done) => client.write(at, bytes.subarray(at, at + blockBytes), true, done));
  return withDisk(cluster, on, 'web', (client) =>
    Promise.all(offsets.map((at) => one(client, at))),
  );
}

async function holds(
  cluster: Cluster,
  on: Machine,
  vm: string,
  wanted: Uint8Array,
): Promise<boolean> {
  const read = (client: NbdClient) =>
    new Promise<Uint8Array>((done) => client.read(0, sizeBytes, (data) => done(data.slice())));
  return Buffer.from(await withDisk(cluster, on, vm, read)).equals(wanted);
}

/** The replicas are on host-1 and host-2, and a third on host-3. */
async function written(stripes: number, replicas = 2) {
  const cluster = await threeHosts();
  const [one, two, three] = cluster.machines as [Machine, Machine, Machine];
  await cluster.makeWeb({
    cpus: 2,
    disks: [{ sizeBytes, policy: { failuresToTolerate: 1, replicas, stripes } }],
  });
  await write(cluster, one, 10);
  return { cluster, one, two, three };
}

async function lose(cluster: Cluster, ...machines: Machine[]): Promise<void> {
  for (const machine of machines) machine.crash();
  await cluster.run(8000);
}

it.each(firstOf(1, [3, 1]))(
  'copies a disk of %d stripes without a write to it, and the original can come back',
  async (stripes) => {
    const { cluster, one, two, three } = await written(stripes);
    const { manager } = two;
    await expect(cluster.wait(manager.recoverVm('web', consent))).rejects.toThrow(
      'needs no recovery',
    );
    await lose(cluster, one, three);
    const { object } = manager.object('web/disk0');
    const operations = new Set<string>();
    two.disk.fault = ({ kind, file }) => {
      if (file.includes(object)) operations.add(kind);
      return null;
    };

    const { refusal, disks } = await cluster.wait(manager.survivors('web'));
    expect([refusal, disks[0]?.state]).toEqual([null, 'current']);
    expect(disks[0]?.components.slice(0, 2)).toMatchObject([
      { host: 'host-2', state: 'current', isSource: true },
      { host: 'host-1', state: 'unavailable', isSource: false },
    ]);
    const unasked = manager.recoverVm('web', { ...consent, acceptDataLoss: false });
    await expect(cluster.wait(unasked)).rejects.toMatchObject({ code: 'bad-request' });
    const progress = [];
    const control = new Control({ onBytes: (done, total) => progress.push(done / total) });
    const recovered = await cluster.wait(manager.recoverVm('web', consent, control));
    expect(progress).toEqual(progress.toSorted((a, b) => a - b));
    expect(progress.at(-1)).toBeGreaterThan(0.5);
    expect(recovered).toMatchObject({
      vm: { power: 'off', spec: { cpus: 2 } },
      disks: [{ unreadableBytes: 0 }],
    });
    expect(await holds(cluster, two, 'web2', image(10))).toBe(true);
    expect([...operations].sort()).toEqual(['open', 'read', 'seek']);

    await one.boot();
    await three.boot();
    await cluster.until(() => manager.objects({ problems: true }).length === 0, 60_000);
    await cluster.run(5000);
    expect(await holds(cluster, two, 'web', image(10))).toBe(true);
  },
);

it.each([
  ['fourth', 3 * MiB],
  ['last', sizeBytes - blockBytes],
])(
  'says that an old replica is stale if its %s region was written last, and copies it as it was',
  async (_, at) => {
    const { cluster, one, two, three } = await written(1);
    const block = image(10).subarray(at, at + blockBytes);
    await withDisk(
      cluster,
      one,
      'web',
      (client) => new Promise((done) => client.write(at, block, true, done)),
    );
    await lose(cluster, two);
    await write(cluster, one, 50);
    await lose(cluster, one);
    expect((await cluster.wait(three.manager.survivors('web'))).refusal).toContain('any data');
    await two.boot();
    await cluster.run(8000);
    const { disks } = await cluster.wait(three.manager.recoverVm('web', consent));
    expect(disks[0]?.state).toBe('stale');
    expect(await holds(cluster, three, 'web2', image(10))).toBe(true);
  },
);

it('reports corrupt blocks: zeros in general, and as they are in the region written last', async () => {
  const { cluster, one, two, three } = await written(1);
  const write = (client: NbdClient) =>
    new Promise((done) => client.write(4 * MiB, new Uint8Array(blockBytes).fill(1), true, done));
  // The second write leaves the region's bit set, although the disk is closed cleanly.
  for (let time = 0; time < 2; time += 1) await withDisk(cluster, one, 'web', write);
  two.killDaemon();
  await two.boot();
  await cluster.run(3000);
  await lose(cluster, one, three);
  const replica = two.manager.object('web/disk0').components.find(({ host }) => host === two.name);
  two.disk.damage(`components/${replica?.component}.data`, MiB + 5);
  two.disk.damage(`components/${replica?.component}.data`, 4 * MiB);
  const { disks } = await cluster.wait(two.manager.recoverVm('web', consent));
  expect(disks[0]).toMatchObject({ unreadableBytes: blockBytes, unverifiedBytes: blockBytes });
  const wanted = image(10)
    .fill(0, MiB, MiB + blockBytes)
    .fill(1, 4 * MiB, 4 * MiB + blockBytes);
  wanted[4 * MiB] = 0xfe;
  expect(await holds(cluster, two, 'web2', wanted)).toBe(true);
});

it.each([false, true])(
  'takes an unverified block from an in-sync twin that has it intact (merge: %s)',
  async (merge) => {
    const cluster = await Cluster.started({ hosts: 5 });
    const [one] = cluster.machines as [Machine];
    await cluster.makeWeb({
      hosts: undefined,
      disks: [{ sizeBytes, policy: { failuresToTolerate: 2, replicas: 3, stripes: 1 } }],
    });
    await write(cluster, one, 10);
    const write4 = (client: NbdClient) =>
      new Promise((done) => client.write(4 * MiB, new Uint8Array(blockBytes).fill(1), true, done));
    for (let time = 0; time < 2; time += 1) await withDisk(cluster, one, 'web', write4);
    const twins = one.manager.object('web/disk0').components.slice(0, 2);
    const left = twins.map(({ host }) => cluster.machine(host));
    for (const machine of left) {
      machine.killDaemon();
      await machine.boot();
    }
    await cluster.run(3000);
    await lose(cluster, ...cluster.machines.filter((machine) => !left.includes(machine)));
    // Whichever is read first, it has a rotted block of data and one of zeros.
    for (const [at, { component }] of twins.entries()) {
      const file = `components/${component}.data`;
      left[at]!.disk.damage(file, at === 0 ? 4 * MiB : 6 * MiB);
      left[at]!.disk.damage(file, 4 * MiB + (1 + at) * blockBytes);
    }
    const { disks } = await cluster.wait(left[0]!.manager.recoverVm('web', { ...consent, merge }));
    expect(disks[0]).toMatchObject({ unreadableBytes: 0, unverifiedBytes: 0 });
    const wanted = image(10).fill(1, 4 * MiB, 4 * MiB + blockBytes);
    expect(await holds(cluster, left[0]!, 'web2', wanted)).toBe(true);
  },
);

it('fails and leaves nothing if the original is used during the copy', async () => {
  const { cluster, one, two, three } = await written(1);
  await lose(cluster, one, three);
  const recovery = two.manager.recoverVm('web', consent);
  recovery.catch(() => undefined);
  let isCopying = false;
  two.disk.fault = ({ kind, file, offset }) => {
    isCopying ||= kind === 'read' && file.endsWith('.data') && offset === 0;
    if (isCopying) two.disk.slowerByMs = 250;
    return null;
  };
  await cluster.until(() => isCopying, 60_000);
  await one.boot();
  await cluster.run(1000);
  await cluster.wait(one.manager.startVm('web', { on: one.name }));
  await expect(cluster.wait(recovery)).rejects.toThrow('was used while it was being copied');
  expect(two.manager.vms().map(({ name }) => name)).toEqual(['web']);
});

it('prefers a complete, stale replica to one whose rebuild was interrupted after a checkpoint', async () => {
  const cluster = await Cluster.started({ hosts: 6, timings: { repairDelayMs: 10_000 } });
  await cluster.run(1000);
  const [one, two, three, ...others] = cluster.machines as [
    Machine,
    Machine,
    Machine,
    ...Machine[],
  ];
  await cluster.makeWeb({
    hosts: cluster.machines.slice(0, 5).map(({ name }) => name),
    disks: [{ sizeBytes: 256 * MiB, policy: { failuresToTolerate: 2, stripes: 1 } }],
  });
  const block = new Uint8Array(blockBytes).fill(7);
  const fill = async (client: NbdClient) => {
    for (let at = 254 * MiB; at >= 0; at -= MiB) {
      await new Promise((done) => client.write(at, block, true, done));
    }
  };
  await withDisk(cluster, one, 'web', fill);
  const { object } = one.manager.object('web/disk0');
  let writes = 0;
  for (const { disk } of others) {
    disk.fault = ({ kind, file }) => {
      if (kind === 'write' && file.includes(object) && file.endsWith('.data')) {
        writes += 1;
        disk.slowerByMs = 200;
      }
      return null;
    };
  }
  two.crash();
  await cluster.until(() => writes > 0, 60_000);
  three.crash();
  await withDisk(
    cluster,
    one,
    'web',
    (client) => new Promise((done) => client.write(0, block, true, done)),
  );
  await lose(cluster, one);
  await three.boot();
  await cluster.run(8000);
  const { disks } = await cluster.wait(three.manager.survivors('web'));
  expect(disks[0]?.components).toMatchObject([
    { host: 'host-3', state: 'stale', isSource: true },
    { state: 'incomplete' },
    { host: 'host-1', state: 'unavailable' },
    { host: 'host-2', state: 'unavailable' }, // retired by the rebuild
  ]);
});

it('fails and leaves nothing if a source that the survey found cannot be inspected again', async () => {
  const { cluster, one, two, three } = await written(1);
  await lose(cluster, one, three);
  const { object } = two.manager.object('web/disk0');
  let inspections = 0;
  two.disk.fault = ({ kind, file }) => {
    if (kind !== 'open' || !file.includes(object) || !file.endsWith('.data')) return null;
    inspections += 1;
    return inspections === 2 ? new DiskError('failed', 'I/O error') : null;
  };
  const recovery = two.manager.recoverVm('web', consent);
  await expect(cluster.wait(recovery)).rejects.toThrow('Cannot read disk0 on host-2');
  expect(two.manager.vms().map(({ name }) => name)).toEqual(['web']);
});

it('refuses a VM that runs on the other side of a storage partition', async () => {
  const { cluster, one, two } = await written(1);
  await cluster.wait(one.manager.startVm('web', { on: one.name }));
  cluster.world.partition('storage', [['host-2'], ['host-1', 'host-3']]);
  await cluster.run(10_000);
  await expect(cluster.wait(two.manager.recoverVm('web', consent))).rejects.toThrow(
    'VM web is running on host-1',
  );
  expect(two.manager.vms().map(({ name }) => name)).toEqual(['web']);
});

it('leaves nothing if its task is cancelled', async () => {
  const { cluster, one, two, three } = await written(1);
  await lose(cluster, one);
  await lose(cluster, three);
  const { id, done } = recoverVmTask(two.manager, null, 'web', consent);
  await cluster.wait(two.manager.tasks.cancel(id));
  await expect(cluster.wait(done)).rejects.toThrow('VM web2 was not created: it was cancelled');
  expect(two.manager.vms().map(({ name }) => name)).toEqual(['web']);
});

it('brings a VM with three replicas back after two main devices are lost', async () => {
  const { cluster, one, two, three } = await written(1, 3);
  for (const { disk } of [one, two]) disk.isFailed = true;
  await lose(cluster, three);
  await three.boot();
  await cluster.run(8000);
  const { manager } = three;
  // The last host cannot know whether the others went on without it.
  await expect(three.startVm('web')).rejects.toMatchObject({ code: 'inaccessible' });
  await cluster.wait(manager.recoverVm('web', consent));
  expect(await holds(cluster, three, 'web2', image(10))).toBe(true);

  for (const { virtual } of [one, two]) virtual.replaceDisk();
  await cluster.until(() => manager.vm('web2').redundancy?.state === 'redundant', 120_000);
  expect(manager.object('web2/disk0').components).toHaveLength(3);
  await expect(three.startVm('web')).rejects.toMatchObject({ code: 'inaccessible' });
  await cluster.wait(manager.removeVm('web'));
  await lose(cluster, three);
  expect(await holds(cluster, one, 'web2', image(10))).toBe(true);
  await one.startVm('web2');
});

it('removes an original with a removal lock only on request, and only once it is lost for good', async () => {
  const cluster = await threeHosts();
  const [{ manager }, ...others] = cluster.machines as [Machine, Machine, Machine];
  await cluster.makeWeb({ disks: [{ sizeBytes }], removalLock: true });
  await expect(cluster.wait(manager.discardVm('web', { lost: true }))).rejects.toThrow('is locked');
  await lose(cluster, ...others);
  await expect(cluster.wait(manager.discardVm('web', { lost: true }))).rejects.toThrow(
    HoldfastError,
  );
  await cluster.wait(manager.recoverVm('web', consent));
  for (const { name } of others) await cluster.wait(manager.removeHost(name, { force: true }));
  await expect(cluster.wait(manager.removeVm('web'))).rejects.toMatchObject({
    hint: expect.stringContaining('--lost'),
  });
  await cluster.wait(manager.discardVm('web', { lost: true }));
  expect((await cluster.wait(manager.changeVm('web2', { name: 'web' }))).name).toBe('web');
});
