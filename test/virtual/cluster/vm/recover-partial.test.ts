// A recovery combines an older replica with its partial replica, and `vm why` names both.

import { expect, it } from 'vitest';
import { verdictOf } from '../../../../src/model/text/recovery-text.ts';
import { currentCopies } from '../../../../src/simulator/checkers/storage/current-copies.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { GiB, type Machine, MiB } from '../../../support/cluster.ts';
import { commandsOf, WhyCluster } from '../why/fixture.ts';

const sizeBytes = 12 * MiB;
const timings = { partialDelayMs: 4000 };
const consent = { name: 'web2', acceptDataLoss: true };

async function serve(cluster: WhyCluster, on: Machine, vm: string) {
  const socket = `/s/${vm}.sock`;
  const request = { disk: 'disk0', socket, readOnly: false, onEnded() {} };
  const service = await cluster.wait(on.manager.serveDisk(vm, request));
  const program = { receive: (callback) => callback() };
  const client = new NbdClient(cluster.world.time, on.virtual.streams, socket, program);
  return { client, close: () => (client.close(), cluster.wait(service.close())) };
}

async function contentOf(cluster: WhyCluster, on: Machine, vm: string, length = sizeBytes) {
  const { client, close } = await serve(cluster, on, vm);
  const read = new Promise<Buffer>((done) => client.read(0, length, (it) => done(Buffer.from(it))));
  const bytes = await cluster.wait(read);
  await close();
  return bytes;
}

/** host-2 is cut off while it writes a block. host-1 goes on with a partial replica on host-3, and is lost. */
async function withForeignWrite(stripes: number) {
  const cluster = await WhyCluster.started({ hosts: 3, timings });
  const [one, two] = cluster.machines;
  await cluster.makeWeb({ disks: [{ sizeBytes, policy: { failuresToTolerate: 1, stripes } }] });
  const wanted = Buffer.alloc(sizeBytes);
  let { client, close } = await serve(cluster, two, 'web');
  const write = (offset: number, length: number, byte: number) => {
    const bytes = new Uint8Array(length).fill(byte);
    wanted.set(bytes, offset);
    return new Promise((done) => client.write(offset, bytes, true, done));
  };
  await cluster.wait(Promise.all([write(0, 2 * MiB, 1), write(sizeBytes - 4096, 4096, 2)]));
  await cluster.run(6000);
  cluster.world.isolate('both', 'host-2');
  void write(6 * MiB, 4096, 3);
  await cluster.run(100);
  client.close();
  two.killDaemon();
  await cluster.run(10_000);
  ({ client, close } = await serve(cluster, one, 'web'));
  await cluster.wait(write(MiB / 2, MiB / 2, 0));
  const active = () =>
    one.manager.object('web/disk0').partials?.filter(({ state }) => state === 'active').length;
  await cluster.until(() => active() === stripes, 20_000, 500);
  const later = [write(MiB + 512, 512, 4), write(MiB + 8192, 1024, 0), write(MiB - 4096, 512, 5)];
  await cluster.wait(Promise.all([...later, write(9 * MiB - 4096, 8192, 6)]));
  await close();
  return { cluster, one, two, wanted };
}

it.each([
  [1, false],
  [2, true],
])('copies every flushed write, with %d stripes (merge: %s)', async (stripes, merge) => {
  const { cluster, one, two, wanted } = await withForeignWrite(stripes);
  const { risks } = (await cluster.wait(one.manager.health.status())).readiness;
  expect(risks.map(({ text }) => text)).toContain(
    'losing host-1 would put data of VM web out of reach until host-2 is back, and may take a `vm recover`',
  );
  one.crash();
  cluster.world.heal('both');
  await two.boot();
  const isRefused = () => cluster.at(3).object('web/disk0').partials[0].state === 'refused';
  await cluster.until(isRefused, 40_000, 500);

  const answer = await cluster.why('web');
  expect(answer.findings.flatMap(({ details }) => details)).toContain(
    'The partial replica on host-3 holds what the replica on host-2 has missed, but the two cannot be merged safely. A recovery combines them.',
  );
  expect(commandsOf(answer)).toContain('holdfast vm recover web');
  const [disk] = (await cluster.wait(two.manager.survivors('web'))).disks;
  expect(disk.components[0]).toMatchObject({ host: 'host-2', state: 'stale', isSource: true });
  expect(disk.partials[0]).toMatchObject({ host: 'host-3', state: 'unproven', isSource: true });
  expect(verdictOf(disk)).toMatch(/together have every flushed write, .* never acknowledged/);
  const { disks } = await cluster.wait(two.manager.recoverVm('web', { ...consent, merge }));
  expect(disks).toMatchObject([{ state: 'current', unreadableBytes: 0 }]);
  expect((await contentOf(cluster, two, 'web2')).equals(wanted)).toBe(true);
});

it('advises a recovery after a cut link and a dead drive, and the copy has the later writes', async () => {
  const devices = [{ name: 'd1', class: 'large', diskBytes: GiB }] as const;
  const cluster = await WhyCluster.started({ hosts: 3, timings, devices });
  const [, two, three] = cluster.machines;
  Object.assign(cluster.workload, { intervalMs: 1000, blocks: 64 });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  cluster.world.isolate('both', 'host-1');
  const partial = () => three.manager.object('web/disk0').partials?.[0].state;
  await cluster.until(() => partial() === 'active', 30_000, 500);
  await cluster.run(4000);
  expect((await cluster.why('web')).findings.flatMap(({ details }) => details)).toContain(
    'disk0: A partial replica on host-3 has the writes that host-1 misses.',
  );
  two.virtual.device('d1').disk.isFailed = true;
  await cluster.run(10_000);
  cluster.world.heal('both');
  await cluster.until(() => partial() === 'refused', 60_000, 500);
  await cluster.run(2000);
  await cluster.follow(await cluster.why('web'), 'vm stop web --force');
  await cluster.run(2000);
  await cluster.follow(await cluster.why('web'), 'vm recover');
  const truth = cluster.world.truthOf(three.manager.vm('web').id);
  const bytes = await contentOf(cluster, two, 'recovered', 4 * MiB);
  const copied = new Set<number | null>();
  for (let at = 0; at < bytes.length; at += 4096)
    copied.add(truth.currentBlockIn(bytes.subarray(at, at + 4096)));
  const record = cluster.ledger.disk(three.manager.object('web/disk0').object);
  const onPartial = currentCopies(cluster.world, record).filter(({ file }) =>
    file.endsWith('p.data'),
  );
  expect(onPartial).not.toEqual([]);
  expect(onPartial.filter(({ block }) => !copied.has(block))).toEqual([]);
});

/** host-2 has missed twos at offset 0, which host-1 and a partial replica on host-3 have. The disk is served on host-1. */
async function covered() {
  const devices = [{ name: 'd1', class: 'large', diskBytes: GiB }] as const;
  const cluster = await WhyCluster.started({ hosts: 3, timings, devices });
  const [one, two, three] = cluster.machines;
  await cluster.makeWeb({ disks: [{ sizeBytes }] });
  const { client } = await serve(cluster, one, 'web');
  const write = (byte: number, offset: number, length: number) =>
    cluster.wait(
      new Promise((done) => client.write(offset, Buffer.alloc(length, byte), true, done)),
    );
  const disk = () => one.manager.object('web/disk0');
  await write(1, 0, 4 * MiB);
  await cluster.run(6000);
  two.crash();
  await write(2, 0, MiB);
  await cluster.until(() => disk().partials?.[0].state === 'active', 20_000, 500);
  await write(2, 0, 4096);
  await cluster.run(6000);
  async function recover(name: string, merge: boolean): Promise<number[]> {
    await cluster.wait(three.manager.recoverVm('web', { ...consent, name, merge }));
    const bytes = await contentOf(cluster, three, name);
    return [0, 2, 3].map((at) => bytes[at * MiB]);
  }
  return { cluster, one, two, three, disk, write, recover };
}

it('lays no old partial replica over a base that the same writer has brought further', async () => {
  const { cluster, one, two, three, disk, write, recover } = await covered();
  three.crash();
  await two.boot();
  await cluster.until(() => disk().components.every(({ state }) => state === 'active'), 30_000);
  await write(3, 0, 4 * MiB);
  await cluster.run(6000);
  one.crash();
  two.crash();
  // Only host-3 has a record now, an old one.
  for (const file of two.disk.files.keys())
    if (!file.includes('/')) two.disk.substitute(file, null);
  await two.boot();
  await three.boot();
  await cluster.run(10_000);
  expect(await recover('web2', false)).toEqual([3, 3, 3]);
});

it('has the writes on a retired partial replica, if it may merge', async () => {
  const { cluster, one, two, three, disk, write, recover } = await covered();
  const drive = three.virtual.device('d1').disk;
  drive.isFailed = true;
  await write(3, 2 * MiB, 4096);
  expect(disk().retired).toMatchObject([{ host: 'host-3', partial: true }]);
  one.crash();
  drive.isFailed = false;
  await two.boot();
  await cluster.run(20_000);
  const [{ partials }] = (await cluster.wait(three.manager.survivors('web'))).disks;
  expect(partials).toMatchObject([{ host: 'host-3', state: 'incomplete', isSource: false }]);
  expect(await recover('web2', false)).toEqual([1, 1, 1]);
  expect(await recover('web3', true)).toEqual([2, 1, 1]);
});

it.each([false, true])(
  'reads a partial replica whose base is lost too (merge: %s)',
  async (merge) => {
    const { cluster, one, three, write, recover } = await covered();
    await write(3, 2 * MiB, 4096);
    one.crash();
    await cluster.run(10_000);
    expect((await cluster.wait(three.manager.survivors('web'))).disks[0].state).toBe('incomplete');
    expect(await recover('web2', merge)).toEqual([2, 3, 0]);
  },
);
