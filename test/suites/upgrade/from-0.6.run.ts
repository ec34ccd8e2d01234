// A host is away from a cluster that release 0.6.0 made. It gets a partial replica, and loses its votes, only once the upgrade is
// finished. The steps build on each other. test/e2e/upgrade-from-release.test.ts has the upgrade itself.

import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';
import { DiskServices } from '../../e2e/support/disk-service.ts';
import { DiskWriter } from '../../e2e/support/disk-writer.ts';
import { until } from '../../e2e/support/real-cluster.ts';
import { buildRelease, currentProgram, MixedCluster } from '../../e2e/support/releases.ts';
import { difference } from '../crash/copies.ts';

const delaySeconds = 1;

let cluster: MixedCluster;
let services: DiskServices;
let writer: DiskWriter;

const disk = () => cluster.api('host-1').call('GET /v1/objects/:object', { object: 'data/disk0' });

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

beforeAll(async () => {
  cluster = new MixedCluster();
  services = new DiskServices(cluster, 'data/disk0');
  writer = new DiskWriter(services, 8 * 2 ** 20, 50);
  // Three data hosts would gain nothing by a retreat.
  await cluster.using(await buildRelease('d83886bd', true), () =>
    cluster.start(4, (config) => `${config}timings:\n  leaseDuration: 50s\n`),
  );
  const options = [
    '--memory',
    '96MiB',
    '--disk',
    '8MiB',
    '--storage-hosts',
    'host-1,host-3,host-2',
  ];
  await cluster.ask('host-1', 'vm', 'create', 'data', ...options);
  for (const host of ['host-1', 'host-2', 'host-4']) await upgrade(host);
  await writer.moveTo('host-1');
}, 20 * 60_000);

afterAll(async () => {
  await services?.endAll();
  await cluster?.end();
});

describe('the absence of a host during an upgrade from 0.6.0', () => {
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
