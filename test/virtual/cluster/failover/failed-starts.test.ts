// A VM that some hosts cannot start soon runs on another one, however those starts fail.

import { beforeEach, expect, it } from 'vitest';
import { type ErrorCode, HoldfastError } from '../../../../src/model/errors.ts';
import { Cluster, MiB } from '../../../support/cluster.ts';
import { firstOf } from '../../../support/effort.ts';

let cluster: Cluster;

beforeEach(async () => {
  cluster = await Cluster.started({ hosts: 4 });
});

/** Runs it on host-1, which dies. */
async function lose(disk: { sizeBytes: number } | { path: string; unfenced: true }): Promise<void> {
  await cluster.runWeb({ disks: [disk] });
  const { manager } = cluster.machine('host-4');
  await cluster.until(() => manager.vm('web').protection.status === 'protected', 10_000);
  cluster.machine('host-1').crash();
}

/** Hosts that were told to start it, in order. */
function told(): string[] {
  return cluster.points.flatMap((point) => (point.at === 'ha.restarting' ? [point.on] : []));
}

function canNot(host: string, code: ErrorCode): void {
  cluster.machine(host).virtual.startFailure = new HoldfastError(code, `${host} can not`);
}

it.each(['guest-failed', 'timeout'] as const)('two hosts say %s', async (code) => {
  canNot('host-2', code);
  canNot('host-3', code);
  await lose({ sizeBytes: 4 * MiB });
  await cluster.until(() => cluster.running('web').length === 1, 30_000);
  expect(cluster.running('web')).toEqual(['host-4']);
  expect(told().toSorted()).toEqual(['host-2', 'host-3', 'host-4']);
});

it.each(firstOf(1, [30, 0, 60]))(
  'no host sees its path, and says so after %d ms: the pauses grow',
  async (ms) => {
    for (const { name, virtual } of cluster.machines) {
      virtual.pathLookMs = ms;
      if (name !== 'host-1') virtual.sharedStorageProblem = 'No such file';
    }
    await lose({ path: '/mnt/nfs/web.img', unfenced: true });
    await cluster.run(60_000);
    expect(told().length).toBeGreaterThan(9);
    expect(told().length).toBeLessThan(30); // three in each round
  },
);

it.each(['no-capacity', 'path-unusable'] as const)(
  'one says %s for a while, and has its turn again though the others never can',
  async (code) => {
    canNot('host-2', code);
    for (const host of ['host-3', 'host-4']) canNot(host, 'guest-failed');
    await lose({ sizeBytes: 4 * MiB });
    await cluster.run(60_000);
    expect(cluster.running('web')).toEqual([]);
    cluster.machine('host-2').virtual.startFailure = null;
    await cluster.until(() => cluster.running('web').length === 1, 120_000);
    expect(cluster.running('web')).toEqual(['host-2']);
  },
);

it.each([
  { problem: null, type: 'failover.started', text: 'was restarted' },
  { problem: 'No such file', type: 'failover.failed', text: 'No such file' },
])('a start that takes 40 s ends with its own outcome: $text', async ({ problem, type, text }) => {
  for (const { virtual } of cluster.machines.slice(1)) virtual.sharedStorageProblem = problem;
  await lose({ path: '/mnt/nfs/web.img', unfenced: true });
  for (const { virtual } of cluster.machines) virtual.pathLookMs = 40_000;
  const outcome = () =>
    cluster.machines
      .flatMap(({ events }) => events)
      .find((event) => /^failover.(started|failed)/.test(event.type));
  await cluster.until(() => outcome() !== undefined, 60_000, 500);
  expect(outcome()).toMatchObject({ type, text: expect.stringContaining(text) });
  expect(cluster.log.join('\n')).not.toContain('unknown outcome');
});
