// What a retreat must not break: a lone vote that is lost or rolled back, and the tombstones of objects that have retreated.

import { expect, it } from 'vitest';
import { damageVotes } from '../../../../src/simulator/world/disk/vote-damage.ts';
import { type Cluster, fastDevices } from '../../../support/cluster.ts';
import {
  disks,
  expectWriting,
  home,
  loneNode,
  recordsOf,
  started,
  untilVoters,
} from './support.ts';

it('does not relearn a lone vote, and leaves the way back to vm recover', async () => {
  const { cluster, own, other } = await loneNode({ devices: fastDevices });
  own.crash();
  damageVotes(own.disk, own.disk, { file: 'journal', how: 'cut' });
  await own.boot();
  await other.boot();
  await cluster.run(10_000);
  expect(cluster.log.join('\n')).toMatch(/cannot relearn its votes yet: No quorum of the voters/);
  expect(cluster.running('web')).toEqual([]);
  own.disk.files.clear();
  await cluster.run(10_000);
  expect(cluster.running('web')).toEqual([]);
  const { refusal, disks: found } = await cluster.wait(other.manager.survivors('web'));
  expect(refusal).toBe(null);
  expect(found[0]?.components.find(({ isSource }) => isSource)).toMatchObject({
    host: own.name,
    state: 'current',
  });
  const wanted = { name: 'web2', acceptDataLoss: true };
  const { vm } = await cluster.wait(other.manager.recoverVm('web', wanted));
  expect(vm.name).toBe('web2');
  await cluster.wait(other.manager.removeVm('web'));
});

it('does not use a lone vote that has come back with an image', async () => {
  const { cluster, own, other } = await loneNode();
  await cluster.run(1000);
  own.disk.takeImage();
  await other.boot();
  await cluster.until(() => cluster.ledger.disks()[0]?.inSync.length === 2, 20_000);
  own.crash();
  await cluster.until(() => other.isRunning('web'), 20_000);
  cluster.world.isolate('both', own.name);
  own.virtual.restoreDisk(own.virtual);
  await own.boot();
  await cluster.run(20_000);
  expect(cluster.running('web')).toEqual([other.name]);
  await expect(own.startVm('web')).rejects.toMatchObject({ code: 'inaccessible' });
});

it('does not use a restored lone vote when it hears a witness that does not remember the device', async () => {
  const { cluster, own, other, witness } = await loneNode();
  await cluster.run(1000);
  own.disk.takeImage();
  await other.boot();
  await cluster.until(() => cluster.ledger.disks()[0]?.inSync.length === 2, 20_000);
  own.crash();
  await cluster.until(() => other.isRunning('web'), 20_000);
  // The witness has not saved the position of the journal yet.
  witness.killDaemon();
  await witness.boot();
  cluster.world.isolate('both', own.name);
  own.virtual.restoreDisk(own.virtual);
  await own.boot();
  await cluster.run(20_000);
  cluster.world.heal('both');
  cluster.world.block('both', own.name, other.name);
  cluster.world.block('both', other.name, own.name);
  const refusals = new Set<string>();
  for (let turn = 0; turn < 40; turn += 1) {
    await cluster.run(100);
    refusals.add(await own.startVm('web').then(() => 'started', String));
    expect(refusals).not.toContain('started');
  }
  expect([...refusals].join()).toContain('is still comparing its records with host-3');
  expect(cluster.running('web')).toEqual([other.name]);
});

it('keeps a guest through a restart of the lone daemon, and starts it after a reboot once a host answers', async () => {
  const { cluster, own, witness } = await loneNode();
  witness.crash();
  own.killDaemon();
  await own.boot();
  await expectWriting(cluster);
  expect(cluster.boots('web')).toBe(1);
  own.crash();
  await own.boot();
  await cluster.run(30_000);
  expect(cluster.running('web')).toEqual([]);
  await witness.boot();
  await cluster.until(() => own.isRunning('web'), 40_000);
});

it('starts the VM on a rebooted lone node once the lost hosts are removed', async () => {
  const { cluster, own, other, witness } = await loneNode();
  witness.crash();
  own.crash();
  await own.boot();
  await cluster.run(120_000);
  expect(own.manager.status().waiting[0]?.text).toContain('has not heard from another host');
  for (const { name } of [other, witness])
    await cluster.wait(own.manager.removeHost(name, { force: true }));
  await cluster.until(() => own.isRunning('web'), 40_000);
});

const timings = { tombstoneAgeMs: 12_000, tombstoneIntervalMs: 1000 };

/** Removes `web`, and returns the number of tombstones that are left when they have had time to go. */
async function tombstonesLeft(cluster: Cluster): Promise<number> {
  const { manager, disk } = cluster.machine('host-1');
  const ids = recordsOf(cluster).map(({ id }) => id);
  await cluster.wait(manager.stopVm('web', { force: true }));
  await cluster.wait(manager.removeVm('web'));
  await cluster.run(30_000);
  const journals = [...disk.files.keys()].filter((name) => name.startsWith('registers/journal'));
  const text = journals.map((name) => new TextDecoder().decode(disk.bytesOf(name))).join();
  return ids.filter((id) => !text.includes(`{"object":"${id}","dropped":true`)).length;
}

async function afterReturn(): Promise<Cluster> {
  const cluster = await started({ hosts: 4, timings });
  await cluster.runWeb({ disks });
  cluster.machine('host-3').crash();
  await untilVoters(cluster, 'host-1 host-2 host-4');
  await cluster.machine('host-3').boot();
  await untilVoters(cluster, home);
  return cluster;
}

it('drops the tombstones of a VM whose votes have retreated', async () => {
  expect(await tombstonesLeft(await afterReturn())).toBe(0);
});

it('keeps those tombstones while a former voter has another store', async () => {
  const cluster = await afterReturn();
  const substitute = cluster.machine('host-4');
  substitute.crash();
  substitute.virtual.replaceDisk();
  await substitute.boot();
  expect(await tombstonesLeft(cluster)).toBe(2);
});
