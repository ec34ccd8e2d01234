// This checkout opens what each release has stored: a cluster after a power cut, and its backup repositories.
// scripts/store-release.ts has made them.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { taskResult } from '../../src/api/client/tasks.ts';
import { upgradeData } from '../../src/daemon/migrations/upgrade-data.ts';
import { oldestLevel, supportedLevel } from '../../src/model/feature-level.ts';
import type { VmReply } from '../../src/schema/vm/vm.ts';
import { difference } from '../suites/crash/copies.ts';
import { filesIn } from '../support/host-files.ts';
import { patienceMs, RealCluster, until } from './support/real-cluster.ts';
import {
  contentOf,
  type Facts,
  guestSays,
  hosts,
  isComplete,
  login,
  networkOf,
  type Release,
  releases,
  replyOf,
  unpackFixture,
} from './support/stored-clusters.ts';

/** Starts the hosts as an operator does. A host of the last release needs no `host upgrade-data`. */
async function open(release: Release): Promise<RealCluster> {
  const cluster = new RealCluster(networkOf(release));
  onTestFinished(async ({ task }) => {
    if (task.result?.state === 'fail')
      for (const host of cluster.daemons.keys())
        console.error(readFileSync(cluster.log(host), 'utf8').slice(-4000));
    await cluster.end();
  });
  unpackFixture(release, cluster.folder);
  await Promise.all(
    hosts.map(async (host) => {
      const config = join(cluster.folder, host, 'config.yaml');
      if (release.level < oldestLevel) await upgradeData(config);
      await cluster.boot(host);
    }),
  );
  await until('the hosts have found each other', async () => {
    const seen = await Promise.all(hosts.map((host) => cluster.api(host).hosts()));
    return seen.flat().every((host) => /master/i.test(host.state) && host.storage === 'reachable');
  });
  return cluster;
}

/** What was stored, without what a running cluster changes: the state of a VM's disks, and the revisions of records. */
function storedPart(path: string, reply: unknown): object {
  if (/^\/v1\/vms\/[^/]+$/.test(path)) {
    const { id, power, spec } = reply as VmReply;
    return { id, power, spec };
  }
  const isRevision = (key: string) => key === 'revision' || key === 'objectReads';
  return JSON.parse(JSON.stringify(reply, (key, value) => (isRevision(key) ? undefined : value)));
}

/** Replies may have gained fields. A host that has just started may not reach the voters of a VM yet. */
async function expectSettings(cluster: RealCluster, { replies }: Facts): Promise<void> {
  for (const [path, before] of Object.entries(replies)) {
    await expect
      .poll(() => replyOf(cluster.socket('host-2'), path), { timeout: patienceMs, message: path })
      .toMatchObject(storedPart(path, before));
  }
  const vms = await cluster.api('host-2').vms();
  expect(vms.map(({ name }) => name).sort()).toEqual(['data', 'web']);
}

async function expectDisk(cluster: RealCluster, host: string, disk: string, content: Buffer) {
  const [name = '', ...options] = disk.split(' ');
  const file = join(cluster.folder, 'export.raw');
  await cluster.ask(host, 'disk', 'export', name, file, '--force', ...options);
  expect(readFileSync(file).equals(content), disk).toBe(true);
}

async function expectRepairedAndConverted(cluster: RealCluster): Promise<void> {
  const api = cluster.api('host-1');
  await until('every replica is in sync and converted', async () => {
    const problems = await api.call('GET /v1/objects', { query: { problems: true } });
    const { conversion } = await api.call('GET /v1/cluster/upgrade');
    return problems.length === 0 && conversion?.disksLeft === 0;
  });
  const object = await api.call('GET /v1/objects/:object', { object: 'data/disk0' });
  expect(object).toMatchObject({ unreadableBytes: 0, inSync: { length: 4 } });
  expect(difference(cluster.folder, object)).toBeNull();
}

const keptSettings = ({ spec }: VmReply) => {
  const { cpus, memoryBytes, boot, priority, tags, description, watchdog } = spec;
  return { cpus, memoryBytes, boot, priority, tags, description, watchdog };
};

async function expectBackups(cluster: RealCluster): Promise<void> {
  const api = cluster.api('host-1');
  const keyFile = join(cluster.folder, 'backup.key');
  const repositories = [
    { name: 'plain', key: {}, contents: [contentOf('web', 'first'), contentOf('web', 'later')] },
    { name: 'encrypted', key: { keyFile }, contents: [contentOf('data', 'first')] },
  ];
  for (const { name, key, contents } of repositories) {
    const from = { repository: join(cluster.folder, name), ...key };
    const { backups } = await api.call('GET /v1/backups', { query: from });
    expect(backups).toHaveLength(contents.length);
    for (const [index, { id, vmName }] of backups.entries()) {
      const copy = `${name}-${index}`;
      const restore = { backup: id, body: { ...from, name: copy } };
      await taskResult(api, await api.call('POST /v1/backups/:backup/restore', restore));
      await expectDisk(cluster, 'host-1', `${copy}/disk0`, contents[index] as Buffer);
      expect(keptSettings(await api.vm(copy))).toEqual(keptSettings(await api.vm(vmName)));
    }
  }
}

/** A guest that continues from its saved memory does not boot. */
async function expectGuestRuns(cluster: RealCluster, isSuspended: boolean): Promise<void> {
  const start = { vm: 'web', body: { on: 'host-2' } };
  const { id } = await cluster.api('host-2').call('POST /v1/vms/:vm/start', start);
  await until('the guest runs', () => cluster.said('host-2', id).includes(guestSays.tick));
  expect(cluster.said('host-2', id).includes(guestSays.booted)).toBe(!isSuspended);
}

it.each(releases)('the data of release $version opens whole', async (release) => {
  const cluster = await open(release);
  const facts: Facts = JSON.parse(readFileSync(join(cluster.folder, 'facts.json'), 'utf8'));
  const api = cluster.api('host-1');
  await expectSettings(cluster, facts);
  await expectDisk(cluster, facts.staleHost, 'data/disk0', contentOf('data', 'later'));
  await expectDisk(cluster, 'host-1', 'web/disk0', contentOf('web', 'later'));
  if (isComplete(release)) {
    await expectDisk(cluster, 'host-1', 'web/disk0 --snapshot before', contentOf('web', 'first'));
    expect(await api.call('POST /v1/session', { body: login })).toMatchObject({ user: login.user });
    await expectBackups(cluster);
  }
  await expectRepairedAndConverted(cluster);
  await expectDisk(cluster, 'host-1', 'data/disk0', contentOf('data', 'later'));
  expect(await api.call('GET /v1/cluster/upgrade')).toMatchObject({ level: oldestLevel });
  expect(await api.call('POST /v1/cluster/upgrade/finish')).toMatchObject({
    level: supportedLevel,
  });
  await expectGuestRuns(cluster, isComplete(release));
  for (const host of hosts)
    expect(readFileSync(cluster.log(host), 'utf8')).not.toContain('host.fileDamaged');
});

it('a daemon refuses old data and changes nothing, until the command of its hint has run', async () => {
  const cluster = new RealCluster();
  onTestFinished(() => cluster.end());
  unpackFixture(releases[4] as Release, cluster.folder);
  const config = join(cluster.folder, 'host-1/config.yaml');
  const contents = () =>
    filesIn(cluster.folder).map((name) => [
      name,
      readFileSync(join(cluster.folder, name), 'latin1'),
    ]);
  const before = contents();
  const refused = await cluster.run('host', 'run', '--config', config);
  expect(refused.status).toBe(1);
  expect(refused.err).toContain(`holdfast host upgrade-data --config ${config}`);
  expect(contents()).toEqual(before);

  const { status, out, err } = await cluster.run('host', 'upgrade-data', '--config', config);
  expect(status).toBe(0);
  expect(out + err).toMatch(
    /host-1 is at feature level 7.*convert its disks.*stripes.*recycle bin/s,
  );
  expect(await cluster.run('host', 'run', '--check', '--config', config)).toMatchObject({
    status: 0,
  });
});
