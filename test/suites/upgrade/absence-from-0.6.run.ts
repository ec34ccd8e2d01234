// A host is away from a cluster that release 0.6.0 made. It gets a partial replica, and loses its votes, only once the upgrade is
// finished. In a second cluster, a witness decides evictions together with a host of the other release. The steps build on each
// other. from-0.6.run.ts has the upgrade itself.

import { execFileSync } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { witnessSegmentBytes } from '../../../src/model/host.ts';
import { DiskServices } from '../../e2e/support/disk-service.ts';
import { DiskWriter } from '../../e2e/support/disk-writer.ts';
import { until } from '../../e2e/support/real-cluster.ts';
import { buildRelease, currentProgram, MixedCluster } from '../../e2e/support/releases.ts';
import { difference } from '../crash/copies.ts';

const delaySeconds = 1;

let cluster: MixedCluster;
let services: DiskServices;
let writer: DiskWriter;
let oldProgram: string;

const disk = (via = 'host-1') =>
  cluster.api(via).call('GET /v1/objects/:object', { object: 'data/disk0' });

const upgrade = (host: string, meanwhile = async () => {}) =>
  cluster.install(host, currentProgram, async () => {
    await meanwhile();
    const delays = `  partialDelay: ${delaySeconds}s\n  retreatDelay: ${delaySeconds}s\n`;
    appendFileSync(join(cluster.folder, host, 'config.yaml'), delays);
  });

const untilDegraded = () =>
  until('the disk does without a replica', async () => (await disk()).inSync.length === 1);

async function expectNoReaction(): Promise<void> {
  await untilDegraded();
  for (let second = 0; second < 15 * delaySeconds; second += 1) {
    const { partials = [], homeVoters, voters } = await disk();
    expect({ partials, homeVoters }).toEqual({ partials: [], homeVoters: undefined });
    expect(voters).toHaveLength(3);
    await sleep(1000);
  }
  await writer.untilItWrites();
}

/** The disk has its replicas on the first two of `storageHosts`. */
async function begin(count: number, storageHosts: string, witnesses: string[] = []): Promise<void> {
  cluster = new MixedCluster();
  services = new DiskServices(cluster, 'data/disk0');
  writer = new DiskWriter(services, 8 * 2 ** 20, 50);
  oldProgram = await buildRelease('d83886bd', true);
  await cluster.using(oldProgram, () =>
    cluster.start(count, (config) => `${config}timings:\n  leaseDuration: 50s\n`, witnesses),
  );
  const options = ['--memory', '96MiB', '--disk', '8MiB', '--storage-hosts', storageHosts];
  await cluster.ask('host-1', 'vm', 'create', 'data', ...options);
}

async function end(): Promise<void> {
  await services?.endAll();
  await cluster?.end();
}

describe('the absence of a host during an upgrade from 0.6.0', () => {
  beforeAll(async () => {
    // Three data hosts would gain nothing by a retreat.
    await begin(4, 'host-1,host-3,host-2');
    for (const host of ['host-1', 'host-2', 'host-4']) await upgrade(host);
    await writer.moveTo('host-1');
  }, 20 * 60_000);
  afterAll(end);

  it('changes nothing while that host has the old release', () =>
    upgrade('host-3', expectNoReaction));

  it('changes nothing while all hosts could still go back', () =>
    cluster.install('host-3', currentProgram, expectNoReaction));

  it('brings a partial replica and moves the votes, once the upgrade is finished', async () => {
    await cluster.ask('host-1', 'cluster', 'upgrade', 'finish');
    await cluster.install('host-3', currentProgram, async () => {
      await untilDegraded();
      await until('the cluster is ready for the next failure', async () => {
        const { partials = [], homeVoters } = await disk();
        return partials[0]?.state === 'active' && homeVoters !== undefined;
      });
      await writer.untilItWrites();
    });
    await until('the votes have returned', async () => (await disk()).homeVoters === undefined);
    await writer.moveTo('host-3');
    await writer.stop();
    expect(difference(cluster.folder, await disk())).toBeNull();
  });
});

describe('two nodes and a witness during an upgrade from 0.6.0', () => {
  const witness = 'host-3';
  beforeAll(() => begin(3, 'host-1,host-2,host-3', [witness]), 20 * 60_000);
  afterAll(end);

  /** While the node is away, the writer needs the witness's vote to evict its replica. */
  const restart = (node: string, program: string) =>
    cluster.install(node, program, async () => {
      await until('the replica is evicted', async () => (await disk(witness)).inSync.length === 1);
      await writer.untilItWrites();
    });

  /** For the connections to the witness's storage port, whether the kernel has limited their segments. */
  function areSegmentsSmall(): Set<boolean> {
    const filter = `src ${cluster.network}.3:7440`;
    const shown = execFileSync('ss', ['-tniH', 'state', 'established', filter], {
      encoding: 'utf8',
    });
    const sizes = [...shown.matchAll(/ mss:(\d+)/g)].map(([, bytes]) => Number(bytes));
    return new Set(sizes.map((bytes) => bytes <= witnessSegmentBytes));
  }

  it('an old writer evicts with a new witness, whose segments keep their size', async () => {
    await writer.moveTo('host-1');
    await cluster.install(witness, currentProgram);
    await restart('host-2', currentProgram);
    expect(areSegmentsSmall()).toEqual(new Set([false]));
  });

  it('an old voter learns what a new writer and a new witness have decided', async () => {
    await writer.moveTo('host-2');
    await restart('host-1', oldProgram);
    await writer.moveTo('host-1');
    await writer.moveTo('host-2');
  });

  it('a new writer evicts with a witness that has gone back to the old release', async () => {
    await cluster.install(witness, oldProgram);
    await restart('host-1', currentProgram);
  });

  it('the witness gets small segments when the upgrade is finished', async () => {
    await cluster.install(witness, currentProgram);
    await cluster.ask('host-1', 'cluster', 'upgrade', 'finish');
    await restart('host-1', currentProgram);
    expect(areSegmentsSmall()).toContain(true);
    await writer.moveTo('host-1');
    await writer.stop();
    expect(difference(cluster.folder, await disk())).toBeNull();
  });
});
