// A daemon starts without a usable store, and adopts guests whose disks it cannot serve. They stay paused, other hosts
// may take them over, and the daemon learns what became of their locks although it cannot vote.

import { describe, expect, it } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hostId } from '../../../../src/model/ids.ts';
import { DiskError } from '../../../../src/ports/disk.ts';
import type { DiskOperation } from '../../../../src/simulator/world/disk/attached-disk.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';

const home = 'host-4';

/** `web` runs on a host that has none of its objects. */
async function running(more: Partial<VmRequest> = {}): Promise<Cluster> {
  const cluster = await Cluster.started({ hosts: 4 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }], ...more });
  await cluster.machine(home).startVm('web');
  await cluster.run(3000);
  expect(cluster.running('web')).toEqual([home]);
  return cluster;
}

/** Its daemon is killed, and started where the device of its store fails. */
async function startWithoutStore(cluster: Cluster, afterMs: number): Promise<void> {
  const machine = cluster.machine(home);
  machine.killDaemon();
  await cluster.run(afterMs);
  machine.disk.fault = ({ kind }) =>
    kind === 'sync' ? new DiskError('failed', 'I/O error') : null;
  await machine.boot();
}

describe('a guest of a host that starts without a store', () => {
  it('is restarted where its objects can be used', async () => {
    const cluster = await running();
    await startWithoutStore(cluster, 200);
    await cluster.run(8000);
    const [now, ...more] = cluster.running('web');
    expect(more).toEqual([]);
    expect(now).toMatch(/^host-[123]$/);
    expect(cluster.machine(home).virtual.guest('web')).toBe(null);
  });

  it('is ended if it was restarted elsewhere before', async () => {
    const cluster = await running();
    await startWithoutStore(cluster, 15_000);
    expect(cluster.running('web')).toHaveLength(1);
    await cluster.run(3000);
    expect(cluster.running('web')[0]).toMatch(/^host-[123]$/);
    expect(cluster.machine(home).virtual.guest('web')).toBe(null);
  });

  it('goes on as it was when there is a store again and nobody else could have it', async () => {
    const cluster = await running({ affinity: { hosts: [home], required: true } });
    const guest = cluster.machine(home).guest('web');
    await startWithoutStore(cluster, 200);
    await cluster.run(8000);
    expect(guest.state).toBe('paused');
    const machine = cluster.machine(home);
    machine.killDaemon();
    machine.disk.fault = () => null;
    await machine.boot();
    await cluster.run(2000);
    expect(guest.state).toBe('running');
    expect(cluster.boots('web')).toBe(1);
  });
});

describe('a host without a store', () => {
  const failed = ({ kind }: DiskOperation) =>
    kind === 'sync' ? new DiskError('failed', 'I/O error') : null;

  it('has others record what it can not, where it is master', async () => {
    const cluster = new Cluster({ hosts: 4 });
    cluster.machine('host-1').disk.fault = failed;
    cluster.machine('host-1').virtual.powerOn();
    await cluster.until(
      () => cluster.machine('host-1').host?.manager.status().master != null,
      15_000,
    );
    await cluster.start();
    const { manager } = cluster.machine('host-2');
    expect(manager.status().master).toBe('host-1');
    const hosts = ['host-2', 'host-3', 'host-4'].map(hostId);
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }], hosts }, 'host-2');
    await cluster.wait(manager.startVm('web', { on: hostId('host-4') }));
    await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
    cluster.machine('host-4').crash();
    await cluster.until(() => cluster.running('web').length === 1, 20_000);
  });

  /** Its daemon is started anew where the device of its store fails. */
  async function loseStore(cluster: Cluster, host: string): Promise<void> {
    const machine = cluster.machine(host);
    machine.killDaemon();
    await cluster.run(200);
    machine.disk.fault = failed;
    await machine.boot();
  }

  it('keeps nobody from replacing it as a voter of a VM that is off', async () => {
    const cluster = await Cluster.started({ hosts: 5, timings: { repairDelayMs: 20_000 } });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    const { manager } = cluster.machine('host-4');
    const voters = () => manager.vm('web').objects.flatMap((object) => object.voters);
    const first = voters()[0] as string;
    await loseStore(cluster, first);
    await cluster.until(() => !voters().includes(hostId(first)), 120_000);
  });

  it('nor from removing a VM that was left half-removed', async () => {
    const cluster = await Cluster.started({ hosts: 4 });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    const [object] = cluster.machine('host-4').manager.vm('web').objects;
    const [first = '', second = ''] = object?.voters ?? [];
    await loseStore(cluster, first);
    await cluster.run(10_000);
    const { manager } = cluster.machine(second);
    const user = cluster.machine('host-4');
    cluster.world.observe({
      reached(machine, point) {
        if (machine !== user.virtual || point.at !== 'register.committed') return;
        if (point.record.kind === 'namespace' && point.record.lifecycle === 'removing')
          user.crash();
      },
    });
    user.manager.removeVm('web').catch(() => undefined);
    await cluster.run(5000);
    expect(user.host).toBeNull();
    expect(manager.vms()[0]?.note).toBe('it is being removed');
    await cluster.until(() => manager.vms().length === 0, 120_000);
  });

  it('is not chosen to start a VM', async () => {
    const cluster = await Cluster.started({ hosts: 4 });
    await cluster.makeWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    await loseStore(cluster, 'host-1');
    await cluster.run(10_000);
    await cluster.wait(cluster.machine('host-2').manager.startVm('web', {}));
    expect(cluster.running('web')).toHaveLength(1);
  });
});
