// The objects that hold the state of a VM's firmware and TPM: their creation, their changes and their durability.

import { afterEach, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { Cluster } from '../../../support/cluster.ts';
import { disks, MiB, offer, threeHosts } from './support.ts';

const installed = { firmwares: ['uefi', 'uefi-secure-boot'], hasTpm: true };
const everywhere = [installed, installed, installed];
const program = { receive: (callback: () => void) => callback() };
let cluster: Cluster;
afterEach(() => cluster.assertSafe());

async function serve(host: string, vm: string, disk: string) {
  const { manager, virtual } = cluster.machine(host);
  const socket = `/s/${vm}-${disk}.sock`;
  const request = { disk, socket, readOnly: false, onEnded() {} };
  const service = await cluster.wait(manager.serveDisk(vm, request));
  const client = new NbdClient(cluster.world.time, virtual.streams, socket, program);
  return {
    write: (mark: number, fua: boolean) =>
      cluster.wait(
        new Promise((done) => client.write(0, new Uint8Array(4096).fill(mark), fua, done)),
      ),
    async readAndClose() {
      const mark = await cluster.wait(
        new Promise((done) => client.read(0, 4096, (it) => done(it[0]))),
      );
      client.close();
      await cluster.wait(service.close());
      return mark;
    },
  };
}

it('refuses what cannot work, and creates nothing', async () => {
  cluster = await threeHosts([{ firmwares: ['uefi', 'uefi-secure-boot'] }]);
  for (const [request, refusal] of [
    [{ tpm: true }, 'have no TPM emulator (package swtpm)'],
    [{ firmware: 'bios', secureBoot: true }, 'it needs the firmware `uefi`'],
    [{ secureBoot: true, boot: 'counter' }, 'boots the image counter directly'],
    [{ efivars: { sizeBytes: 540_672 } }, 'only a VM with the firmware `uefi`'],
    [{ firmware: 'uefi', efivars: { sizeBytes: MiB } }, 'expected 540672 or 131072'],
    [
      { firmware: 'uefi', efivars: { sizeBytes: 131_072 } },
      "no firmware uefi-2m (Debian 12's package ovmf)",
    ],
  ] as const) {
    await expect(cluster.makeWeb({ disks, ...request })).rejects.toThrow(refusal);
  }
  expect(cluster.machine('host-1').manager.vms()).toEqual([]);
});

it('restarts a VM only on a host that has its firmware and swtpm', async () => {
  cluster = await threeHosts([installed, { hasTpm: true }, { firmwares: ['uefi'] }]);
  await cluster.runWeb({ disks, firmware: 'uefi', tpm: true });
  const { manager } = cluster.machine('host-2');
  await expect(cluster.wait(manager.changeVm('web', { tpm: false }))).rejects.toThrow(
    'change only while it is off',
  );
  cluster.machine('host-1').crash();
  await cluster.run(8000);
  expect(manager.vm('web').note).toContain('host-2 has no firmware uefi (package ovmf)');
  expect(manager.vm('web').note).toContain('host-3 has no TPM emulator (package swtpm)');
  offer(cluster, 'host-3', installed);
  await cluster.until(() => cluster.running('web').length > 0, 2000);
  expect(cluster.running('web')).toEqual(['host-3']);
});

it('keeps state when a feature is turned off, and replaces variables only on request', async () => {
  cluster = await threeHosts(everywhere);
  const policy = { failuresToTolerate: 1, stripes: 2 };
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB, policy }], boot: 'disk' });
  const { manager } = cluster.machine('host-1');
  const change = (values) => cluster.wait(manager.changeVm('web', values));
  const ids = () => ['efivars', 'tpm'].map((name) => manager.object(`web/${name}`).object);

  const { spec } = await change({ firmware: 'uefi', tpm: true });
  expect(spec).toMatchObject({ firmware: 'uefi', tpm: true });
  expect(spec.disks.slice(1)).toMatchObject([
    { name: 'tpm', sizeBytes: 4 * MiB },
    { name: 'efivars', sizeBytes: 540_672, policy: { failuresToTolerate: 1, stripes: 1 } },
  ]);
  const [efivars, tpm] = ids();
  expect((await change({ firmware: 'bios', tpm: false })).spec).not.toHaveProperty('firmware');
  await expect(change({ secureBoot: true })).rejects.toThrow('replaces the UEFI variables');
  await change({ firmware: 'uefi', tpm: true });
  expect(ids()).toEqual([efivars, tpm]);

  expect((await change({ secureBoot: true, resetEfivars: true })).spec.secureBoot).toBe(true);
  expect(ids()[0]).not.toBe(efivars);
  expect(ids()[1]).toBe(tpm);
  expect(manager.objects({ vm: 'web' })).toHaveLength(4);
  await expect(change({ firmware: 'bios' })).rejects.toThrow('Turning secure boot off');
  await expect(cluster.wait(manager.setBoot('web', 'counter'))).rejects.toThrow('directly');
  await expect(cluster.wait(manager.setRequired('web', 'tpm', false))).rejects.toThrow(
    'cannot start without tpm',
  );
});

it('makes a write to the variables durable without a flush', async () => {
  cluster = await threeHosts(everywhere);
  await cluster.makeWeb({ disks, firmware: 'uefi' });
  await (await serve('host-1', 'web', 'efivars')).write(7, false);
  await cluster.run(150);
  for (const machine of cluster.machines) machine.crash();
  for (const { virtual } of cluster.machines) virtual.powerOn();
  await cluster.run(8000);
  expect(await (await serve('host-2', 'web', 'efivars')).readAndClose()).toBe(7);
});

it('recovers each state into the object of its name', async () => {
  cluster = await threeHosts(everywhere);
  await cluster.makeWeb({ disks });
  const { manager } = cluster.machine('host-2');
  // This lists the objects in another order than a new VM does.
  await cluster.wait(manager.changeVm('web', { firmware: 'uefi', tpm: true }));
  const marks = Object.entries({ efivars: 1, tpm: 2 });
  for (const [disk, mark] of marks) {
    const served = await serve('host-2', 'web', disk);
    await served.write(mark, true);
    await served.readAndClose();
  }
  const survivor = manager.object('web/tpm').components[0].host;
  for (const { name } of manager.hosts()) if (name !== survivor) cluster.machine(name).crash();
  await cluster.run(8000);
  const consent = { name: 'web2', acceptDataLoss: true };
  const { vm } = await cluster.wait(cluster.machine(survivor).manager.recoverVm('web', consent));
  expect(vm.spec).toMatchObject({ firmware: 'uefi', tpm: true });
  for (const [disk, mark] of marks) {
    expect(await (await serve(survivor, 'web2', disk)).readAndClose()).toBe(mark);
  }
});

it('aborts a migration during which the variables were written', async () => {
  cluster = await threeHosts(everywhere);
  await cluster.runWeb({ disks, firmware: 'uefi' });
  const { manager, virtual } = cluster.machine('host-1');
  const socket = `${manager.vm('web').id}/efivars`;
  const client = new NbdClient(cluster.world.time, virtual.streams, socket, program);
  const begin = async () => {
    const request = { to: hostId('host-2'), bandwidthBytesPerSecond: 64 * MiB };
    return (await cluster.wait(manager.migrations.start('web', request)))[0].id;
  };
  const ended = (id) => cluster.wait(manager.migrations.wait(id));
  const id = await begin();
  await cluster.run(500);
  await cluster.wait(new Promise((done) => client.write(0, new Uint8Array(512), false, done)));
  expect((await ended(id)).error).toContain('the guest changed its UEFI variables');
  expect(cluster.running('web')).toEqual(['host-1']);
  expect((await ended(await begin())).phase).toBe('completed');
});

it('replicates the state of a VM whose boot disk is outside the store', async () => {
  cluster = await threeHosts(everywhere);
  const single = { sizeBytes: MiB, policy: { failuresToTolerate: 0, stripes: 1 } };
  const mixed = [{ path: '/shared/web.raw' }, single];
  await cluster.makeWeb({ disks: mixed, tpm: true, hosts: undefined });
  const { components } = cluster.machine('host-1').manager.object('web/tpm');
  expect(new Set(components.map(({ host }) => host)).size).toBe(2);
});

it('aborts a migration during which the variables are written, also in an I/O worker', async () => {
  cluster = new Cluster({ hosts: 3 });
  for (const { name, virtual } of cluster.machines) {
    offer(cluster, name, installed);
    virtual.workerCount = 1;
  }
  await cluster.start();
  await cluster.run(1000);
  await cluster.runWeb({ disks, firmware: 'uefi' });
  const { manager, virtual } = cluster.machine('host-1');
  const socket = `${manager.vm('web').id}/efivars`;
  const firmware = new NbdClient(cluster.world.time, virtual.streams, socket, program);
  let writesLeft = 1;
  cluster.world.observe({
    reached(_, { at }) {
      if (at !== 'migration.copying' || writesLeft-- <= 0) return;
      firmware.write(0, new Uint8Array(512).fill(1), false, () => {});
    },
  });
  async function migrate() {
    const [begun] = await cluster.wait(manager.migrations.start('web', {}));
    return cluster.wait(manager.migrations.wait(begun!.id));
  }
  expect(JSON.stringify(await migrate())).toContain('changed its UEFI variables');
  await cluster.run(1000);
  expect(cluster.running('web')).toEqual(['host-1']);
  expect((await migrate()).phase).toBe('completed');
});

it('raises the policy of the state with that of a disk, and never lowers it', async () => {
  cluster = await threeHosts(everywhere);
  const single = { failuresToTolerate: 0, stripes: 1 };
  await cluster.makeWeb({ disks, policy: single, tpm: true, hosts: undefined });
  const { manager } = cluster.machine('host-1');
  expect(manager.object('web/tpm').policy).toEqual(single);
  for (const policy of [{ failuresToTolerate: 1, stripes: 2 }, single]) {
    await cluster.wait(manager.setDiskPolicy('web', 'disk0', policy));
    expect(manager.object('web/tpm').policy).toEqual({ failuresToTolerate: 1, stripes: 1 });
  }
});
