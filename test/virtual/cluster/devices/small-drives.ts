// Clusters with default settings whose data drives have a few dozen MiB, so that a test can really fill them.

import { expect } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { NbdClient } from '../../../../src/simulator/world/guest/nbd-client.ts';
import { defaultThresholds } from '../../../../src/storage/devices/fullness.ts';
import { Cluster, type ClusterOptions, MiB } from '../../../support/cluster.ts';

export const drive = (name: string) => ({ name, class: 'fast', diskBytes: 32 * MiB }) as const;
export const single = { failuresToTolerate: 0, stripes: 1, deviceClass: 'fast' } as const;
export const double = { ...single, failuresToTolerate: 1 };
/** The balancer plans every second, and repair leaves a replica on a full device alone for a minute. */
const timings = { repairIntervalMs: 500, repairDelayMs: 60_000 };

const fillOf = (mebibyte: number) => 1 + (mebibyte % 255);

export async function site(options: Partial<ClusterOptions> = {}) {
  const devices = ['d1', 'd2', 'd3'].map(drive);
  const cluster = new Cluster({ hosts: 1, devices, timings, writeIntervalMs: 5000, ...options });
  const overcommit = { ratio: 2, isStrict: false };
  for (const { virtual } of cluster.machines)
    virtual.hostOptions = { thresholds: { ...defaultThresholds, overcommit } };
  await cluster.start();
  await cluster.run(1000);
  const asked = () =>
    (cluster.machines[Math.min(2, cluster.machines.length - 1)] as Machine).manager;
  const holders = () => cluster.machines.filter(({ host }) => host !== null).slice(0, 2);

  /** Creates the VMs while the other data devices are drained. */
  async function crowd(names: string[], sizeMiB: number, more: Partial<VmRequest> = {}) {
    const { deviceDrains } = asked();
    const others = cluster.machines.flatMap(({ name }) =>
      (options.devices ?? devices).slice(1).map((device) => [name, device.name] as const),
    );
    for (const other of others) await cluster.wait(deviceDrains.start(...other, { force: true }));
    const request = {
      memoryBytes: 96 * MiB,
      disks: [{ sizeBytes: sizeMiB * MiB }],
      policy: single,
    };
    for (const name of names) await cluster.wait(asked().createVm({ name, ...request, ...more }));
    for (const other of others) await cluster.wait(deviceDrains.cancel(...other));
  }

  async function open(vm: string) {
    const { manager, virtual } = holders().at(-1) as Machine;
    const socket = `/s/${vm}.sock`;
    const request = { disk: 'disk0', socket, readOnly: false, onEnded() {} };
    const served = await cluster.wait(manager.serveDisk(vm, request));
    const receiver = { receive: (call: () => void) => call() };
    const client = new NbdClient(cluster.world.time, virtual.streams, socket, receiver);
    const disk = {
      writtenMiB: 0,
      close: () => cluster.wait(served.close()),
      /** Checks the beginning of each MiB that was written. */
      async verify(): Promise<void> {
        for (let at = 0; at < disk.writtenMiB; at += 1) {
          const read = new Promise((done) => client.read(at * MiB, 4096, (data) => done(data[0])));
          expect(await cluster.wait(read)).toBe(fillOf(at));
        }
      },
      async fillTo(mebibytes: number): Promise<void> {
        for (; disk.writtenMiB < mebibytes; disk.writtenMiB += 1) {
          const data = new Uint8Array(MiB).fill(fillOf(disk.writtenMiB));
          const error = await new Promise((done) =>
            client.write(disk.writtenMiB * MiB, data, true, done),
          );
          expect(error).toBe(0);
        }
      },
    };
    return disk;
  }

  const places = (vm: string) =>
    asked()
      .object(`${vm}/disk0`)
      .components.map(({ host, device }) => `${host} ${device}`)
      .sort();
  const moves = () =>
    cluster.machines
      .flatMap(({ events }) => events)
      .flatMap(({ type, text }) => (type === 'storage.moving' ? text : []));
  const isSettled = () => asked().objects({ problems: true }).length === 0;
  return { cluster, asked, crowd, open, places, moves, isSettled };
}

type Machine = Cluster['machines'][number];
