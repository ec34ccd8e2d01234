// The VM `web` on three hosts, with requests for its snapshots. Its guests check every block that they read through its
// layers, also after merges and reverts.

import { expect, vi } from 'vitest';
import type { VmRequest } from '../../../../src/manager/api.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import { presentSizes } from '../../../../src/model/snapshots/disk-history.ts';
import { type SavedMemoryStep } from '../../../../src/ports/probe.ts';
import type { Task } from '../../../../src/schema/tasks.ts';
import { Cluster, type ClusterOptions } from '../../../support/cluster.ts';

export const MiB = 2 ** 20;

export async function webWithSnapshots(
  isRunning: boolean,
  request: Partial<VmRequest> = {},
  prepare: (cluster: Cluster) => void = () => {},
  options: Partial<ClusterOptions> = {},
) {
  const cluster = new Cluster({ hosts: 3, ...options });
  prepare(cluster);
  await cluster.start();
  await cluster.run(1000);
  await cluster.makeWeb({ disks: [{ sizeBytes: MiB }, { sizeBytes: MiB }], ...request });
  const owner = cluster.machine('host-1');
  const other = () => cluster.machine('host-3').manager;
  const snapshots = () => owner.manager.snapshots;

  /** Resolves with the task's error, or null. */
  async function outcome(begun: Promise<Task>): Promise<string | null> {
    const { id } = await cluster.wait(begun);
    for (;;) {
      const task = await cluster.wait(other().tasks.get(id));
      if (hasTaskEnded(task)) return task.error?.message ?? null;
      await cluster.run(50);
    }
  }
  const done = async (begun: Promise<Task>) => expect(await outcome(begun)).toBeNull();

  /** The guest has read its disks, and written to each. */
  async function writes(): Promise<void> {
    const before = cluster.writes('web');
    await cluster.until(() => cluster.writes('web') > before + 3, 30_000);
  }
  async function start(): Promise<void> {
    await cluster.wait(owner.manager.startVm('web', { on: owner.name }));
    await writes();
  }
  async function stop(): Promise<void> {
    await cluster.wait(owner.manager.stopVm('web', { force: true }));
    await cluster.run(600);
  }
  if (isRunning) await start();
  return {
    cluster,
    owner,
    other,
    snapshots,
    outcome,
    writes,
    start,
    stop,
    done,
    removeDisk(disk: string, purge = false): Promise<void> {
      cluster.world.notify('stepApplied', { kind: 'removeDisk', vm: 'web', disk, via: null });
      return done(owner.manager.removeDisk('web', disk, null, purge));
    },
    /** The size of each hard disk, in MiB. */
    disks: () =>
      Object.fromEntries(
        Object.entries(presentSizes(other().vm('web').spec)).map(([name, bytes]) => [
          name,
          Number(bytes) / MiB,
        ]),
      ),
    /** Makes each device one of 1000 MiB, with this much left below its limit of 95%. */
    async leaveRoom(bytes: number): Promise<void> {
      for (const { disk } of cluster.machines) {
        disk.capacityBytes = 1000 * MiB;
        vi.spyOn(disk, 'usedBytes', 'get').mockReturnValue(950 * MiB - bytes);
      }
      await cluster.run(600);
    },
    create: (name: string) => done(snapshots().create('web', { name }, null)),
    revert: (name: string, purge = false) =>
      done(snapshots().revert('web', name, true, null, purge)),
    remove: (name: string, purge = false) => done(snapshots().remove('web', name, null, purge)),
    listed: () => (other().vm('web').spec.snapshots ?? []).map((it) => `${it.name} ${it.state}`),
    /** The kinds of its disk objects. */
    objects: () =>
      other()
        .vm('web')
        .objects.filter(({ kind }) => kind === 'disk')
        .map(({ name }) => name.replace(/-s\d+$/, '+'))
        .sort(),
    components: () =>
      cluster.machines.flatMap(({ disk }) =>
        [...disk.files.keys()].filter((it) => it.endsWith('.data')),
      ).length,
  };
}

/** Returns a function that begins an operation, strikes the host that reaches a step, and waits for the recovery. */
export function interrupter(
  web: Awaited<ReturnType<typeof webWithSnapshots>>,
  fault: 'crash' | 'killDaemon',
) {
  const { cluster, other } = web;
  let armed: string | null = null;
  let victim = web.owner;
  cluster.world.observe({
    reached({ name }, { at }) {
      if (at !== armed) return;
      armed = null;
      victim = cluster.machine(name);
      victim[fault]();
    },
  });
  const isWhole = () =>
    other()
      .vm('web')
      .objects.every(({ problems }) => problems.length === 0);
  return async (step: SavedMemoryStep | `snapshot.${string}`, begin: () => Promise<unknown>) => {
    armed = step;
    begin().catch(() => undefined);
    await cluster.until(() => armed === null, 5000, 1);
    // A dead host returns only after another could have taken the VM.
    await cluster.run(fault === 'crash' ? 6000 : 200);
    await victim.boot();
    await cluster.run(1000);
    await cluster.until(isWhole, 30_000, 200);
  };
}
