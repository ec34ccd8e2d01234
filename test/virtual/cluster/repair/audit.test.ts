// The audit starts from the records, so it finds what no request and no scrub of a device would.

import { describe, expect, it } from 'vitest';
import { hostId } from '../../../../src/model/ids.ts';
import type { Pages } from '../../../../src/simulator/world/disk/pages.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { withFormatOne } from '../../../support/old-data.ts';

const timings = { scrubIntervalMs: 20_000 };

function replicaFiles(cluster: Cluster, suffix: string) {
  return cluster.machines.flatMap((machine) =>
    [...machine.disk.files]
      .filter(([name]) => name.startsWith('components/') && name.endsWith(suffix))
      .map(([name, { content }]) => ({ machine, name, content })),
  );
}

const diskOf = (cluster: Cluster) => {
  const [vm] = cluster.ledger.namespaces();
  return cluster.ledger.disk(vm?.disks[0] ?? expect.unreachable()) ?? expect.unreachable();
};

function areEqual(cluster: Cluster): boolean {
  const [first, second] = replicaFiles(cluster, '.data').map(({ content }) =>
    content.bytesAt(0, 4 * MiB),
  );
  return first !== undefined && second !== undefined && Buffer.compare(first, second) === 0;
}

const manager = (cluster: Cluster) => cluster.machine('host-3').manager;
const events = (cluster: Cluster, type: string) =>
  cluster.machines.flatMap((machine) => machine.events.filter((one) => one.type === type));

async function stopped(request = {}, options = { timings }) {
  const cluster = await Cluster.started({ hosts: 3, ...options });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }], ...request });
  await cluster.run(1000);
  const older = replicaFiles(cluster, '').map((one) => ({ ...one, content: one.content.copy() }));
  await cluster.run(1000);
  await cluster.wait(manager(cluster).stopVm('web', { force: true }));
  await cluster.run(500);
  return { cluster, older };
}

async function replace(cluster: Cluster, files: { name: string; content: Pages | null }[]) {
  const { machine } = replicaFiles(cluster, files[0]?.name ?? '')[0] ?? expect.unreachable();
  machine.crash();
  for (const { name, content } of files) machine.disk.substitute(name, content);
  await machine.boot();
}

describe('a replica of a stopped VM', () => {
  it.each([['.head', '.data'], ['.data']])('is rebuilt if %s %s is gone', async (...suffixes) => {
    const { cluster } = await stopped();
    const before = diskOf(cluster).inSync;
    const names = suffixes.map((suffix) => `components/${before[0]}${suffix}`);
    await replace(
      cluster,
      names.map((name) => ({ name, content: null })),
    );
    const isRebuilt = () => {
      const { inSync } = diskOf(cluster);
      return inSync.length === 2 && inSync.some((id) => !before.includes(id));
    };
    await cluster.until(isRebuilt, 40_000);
    await cluster.until(() => areEqual(cluster), 5000);
    expect(events(cluster, 'storage.replicaDamaged')).toHaveLength(1);
  });

  it.each([0, 1])(
    'is found missing within seconds of the start of its host: replica %i',
    async (index) => {
      const { cluster } = await stopped({}, {});
      const id = diskOf(cluster).inSync[index];
      await replace(cluster, [{ name: `components/${id}.data`, content: null }]);
      await cluster.until(() => !diskOf(cluster).inSync.includes(id), 10_000);
      expect(events(cluster, 'storage.replicaDamaged')).toHaveLength(1);
    },
  );

  it('gets what it lacks if both of its files have gone back', async () => {
    const { cluster, older } = await stopped();
    const good = replicaFiles(cluster, '.data')[1]?.content.bytesAt(0, 4 * MiB) as Uint8Array;
    await replace(
      cluster,
      older.filter(({ machine }) => machine === older[0]?.machine),
    );
    expect(areEqual(cluster)).toBe(false);
    await cluster.until(() => areEqual(cluster), 40_000, 1000);
    expect(
      Buffer.from(good).equals(
        replicaFiles(cluster, '.data')[0]?.content.bytesAt(0, 4 * MiB) as Uint8Array,
      ),
    ).toBe(true);
  });

  it('makes its disk damaged if it was the only one', async () => {
    const { cluster } = await stopped({
      disks: [{ sizeBytes: 4 * MiB, policy: { failuresToTolerate: 0, stripes: 1 } }],
      hosts: [hostId('host-2')],
    });
    await replace(cluster, [
      { name: `components/${diskOf(cluster).inSync[0]}.head`, content: null },
    ]);
    await cluster.until(() => diskOf(cluster).unreadable?.bytes === 4 * MiB, 40_000);
    expect(events(cluster, 'storage.replicaDamaged')).toHaveLength(1);
  });
});

it('rebuilds a replica whose files are deleted under a running guest', async () => {
  const cluster = await Cluster.started({ hosts: 3, timings });
  await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
  const before = diskOf(cluster).inSync;
  const { machine, name } = replicaFiles(cluster, '.head')[0] ?? expect.unreachable();
  machine.disk.substitute(name, null);
  await cluster.until(() => diskOf(cluster).inSync.some((id) => !before.includes(id)), 40_000);
  expect(cluster.boots('web')).toBe(1);
});

describe('with replicas of format 1', () => {
  it.each(['running', 'stopped'])('the disk of a %s VM is converted', async (state) => {
    const beginAudits = withFormatOne();
    const cluster = await Cluster.started({ hosts: 3 });
    await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    await cluster.run(12_000);
    if (state === 'stopped') await cluster.wait(manager(cluster).stopVm('web', { force: true }));
    expect(diskOf(cluster).format).toBeUndefined();
    const { inSync } = diskOf(cluster);
    beginAudits();
    await cluster.until(() => diskOf(cluster).format === 2, 30_000);
    expect(diskOf(cluster).inSync).toEqual(inSync);
    expect(events(cluster, 'storage.copyLost')).toEqual([]);
    await cluster.run(2000);
    expect(cluster.boots('web')).toBe(1);
  });

  it('a degraded disk is converted as far as it can be, and in full once its replica is back', async () => {
    const beginAudits = withFormatOne();
    const cluster = await Cluster.started({ hosts: 3 });
    await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    beginAudits();
    const { machine } =
      replicaFiles(cluster, '.data').find((one) => !one.machine.isRunning('web')) ??
      expect.unreachable();
    machine.crash();
    await cluster.run(15_000);
    expect(diskOf(cluster).format).toBeUndefined();
    await machine.boot();
    await cluster.until(() => diskOf(cluster).format === 2, 40_000);
    expect(cluster.boots('web')).toBe(1);
  });

  it('blocks in which two replicas differ are unreadable, until the operator chooses', async () => {
    const beginAudits = withFormatOne();
    const cluster = await Cluster.started({ hosts: 3 });
    await cluster.runWeb({ disks: [{ sizeBytes: 4 * MiB }] });
    await cluster.run(1000);
    const [hurt] = replicaFiles(cluster, '.data');
    const older = { name: hurt?.name ?? '', content: hurt?.content.copy() ?? null };
    await cluster.run(1000);
    await cluster.wait(manager(cluster).stopVm('web', { force: true }));
    await cluster.run(11_000);
    await replace(cluster, [older]);
    await cluster.run(3000);
    const whole = replicaFiles(cluster, '.data')[1] ?? expect.unreachable();
    const right = Buffer.from(whole.content.bytesAt(0, 4 * MiB));
    beginAudits();
    await cluster.until(() => diskOf(cluster).unreadable !== undefined, 40_000);
    expect(areEqual(cluster)).toBe(false);
    const accept = (host: string) =>
      cluster.wait(manager(cluster).acceptBlocks('web', 'disk0', hostId(host)));
    await expect(accept('host-9')).rejects.toThrow('no in-sync replica on host-9');
    await accept(whole.machine.name);
    await cluster.until(() => diskOf(cluster).acceptFrom === undefined, 40_000);
    expect(diskOf(cluster).unreadable).toBeUndefined();
    for (const { content } of replicaFiles(cluster, '.data'))
      expect(right.equals(content.bytesAt(0, 4 * MiB))).toBe(true);
  });
});
