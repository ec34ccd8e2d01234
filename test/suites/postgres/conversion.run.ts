// A cluster of release 0.5.0 is upgraded and converted under a running database. It has a snapshot, a stopped VM, and a
// replica that has missed writes of both releases and is still behind when the upgrade is finished.

import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createClient } from '../../../src/api/client/client.ts';
import type { LabHost } from '../../../src/lab/host.ts';
import { holdfast, run } from '../../../src/lab/program.ts';
import { supportedLevel } from '../../../src/model/feature-level.ts';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';
import { address, patiently, showConsolesOnFailure } from '../../e2e/support/debian-guest.ts';
import { buildRelease } from '../../e2e/support/releases.ts';
import {
  dataFolder,
  expectCommits,
  expectIntact,
  image,
  type Lab,
  restartCold,
  setUp,
  ssh,
  startPgbench,
} from './database.ts';
import { slowLink } from './slow-link.ts';

const scale = 1;
const commitsPerStep = 50;
/** What a replica misses, and the rate of its link: the resync takes at least a minute. */
const missed = { mebibytes: 64, rate: '8mbit' };
const snapshotDisks = ['disk0', 'disk1'];
/** With the long lease the guest outlives the restart of its daemon on a busy machine, too. */
const settings = { capacity: { overcommitRatio: 100 }, timings: { leaseDuration: '50s' } };
const alarms = /"event":"storage\.(diverged|replicaDamaged|unreadable|badBlock|repaired)"/;

const api = (host: LabHost) => createClient([host.socket]);
const bootIdOf = (lab: Lab): Promise<string> => ssh(lab, 'cat /proc/sys/kernel/random/boot_id');

const startedAtMs = performance.now();
function report(step: string): void {
  console.log(`${Math.round((performance.now() - startedAtMs) / 1000)} s: ${step}`);
}

/** Returns the id of the VM `db`, which runs on `host`. */
async function createVms(lab: Lab, host: LabHost): Promise<string> {
  const [key, archive] = [join(lab.folder, 'key'), join(lab.folder, 'archive.raw')];
  await run(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', key]);
  await lab.holdfast(host, 'policy', 'create', 'triple', '--replicas', '3');
  await lab.holdfast(
    host,
    ...['vm', 'create', 'db', '--memory', '512MiB', '--cpus', '1', '--nic', 'bridge=br0'],
    ...['--disk', `from=${image}`, '--disk', '16GiB,policy=triple'],
    ...['--ssh-key', `${key}.pub`, '--ip', `${address}/24,gateway=192.0.2.1`],
  );
  await lab.holdfast(host, 'vm', 'start', 'db', '--on', host.name);
  writeFileSync(archive, randomBytes(8 * 2 ** 20));
  await lab.holdfast(
    host,
    ...['vm', 'create', 'archive', '--memory', '128MiB', '--disk', `from=${archive},policy=triple`],
  );
  return (await api(host).vm('db')).id;
}

async function expectAllInSync(via: LabHost): Promise<void> {
  const problems = async () =>
    (await api(via).call('GET /v1/objects', { query: { problems: true } })).map(
      (one) => `${one.vmName}/${one.label}: ${one.problems.join('; ')}`,
    );
  await expect.poll(problems, patiently).toEqual([]);
}

/** The disks of `db` whose replica on `host` is not in the in-sync set. */
async function behindOn(via: LabHost, host: LabHost): Promise<string[]> {
  const objects = await api(via).call('GET /v1/objects', { query: { vm: 'db' } });
  return objects
    .filter(({ components, inSync }) =>
      components.some((one) => one.host === host.name && !inSync.includes(one.component)),
    )
    .map(({ label }) => `db/${label}`);
}

/** Starts the host's daemon with this release, and waits until `peer` and the host see each other. */
async function startUpgraded(lab: Lab, host: LabHost, peer: LabHost): Promise<void> {
  host.program = holdfast;
  lab.cluster.startDaemon(host);
  const sees = (one: LabHost, other: LabHost) => async () =>
    (await api(one).hosts()).find(({ name }) => name === other.name)?.storage;
  await expect.poll(sees(host, peer), patiently).toBe('reachable');
  await expect.poll(sees(peer, host), patiently).toBe('reachable');
}

/** As the package does. */
async function upgrade(lab: Lab, host: LabHost, peer: LabHost): Promise<void> {
  await lab.holdfast(host, 'host', 'prepare-restart', '--for', '2m');
  await host.endDaemon();
  await startUpgraded(lab, host, peer);
}

async function exportSnapshot(lab: Lab, host: LabHost, prefix: string): Promise<string[]> {
  const files = snapshotDisks.map((disk) => join(lab.folder, `${prefix}-${disk}.raw`));
  for (const [at, disk] of snapshotDisks.entries())
    await lab.holdfast(host, 'disk', 'export', `db/${disk}`, files[at], '--snapshot', 'old');
  return files;
}

/** Compares raw files, or their first bytes. QEMU skips the holes, which most of a thin disk is. */
async function expectSame(files: readonly string[], bytes?: number): Promise<void> {
  const size = bytes === undefined ? '' : `size=${bytes},`;
  const [first, ...others] = files.map(
    (file) => `driver=raw,${size}file.locking=off,file.filename=${file}`,
  );
  expect(others).not.toEqual([]);
  for (const other of others) await run(['qemu-img', 'compare', '--image-opts', first, other]);
}

/** Reads are served by one replica, so only their files show that all have the data. Returns the number of disks. */
async function expectEqualReplicas(lab: Lab, via: LabHost): Promise<number> {
  const disks = (await api(via).call('GET /v1/objects')).filter(({ kind }) => kind === 'disk');
  for (const { components, sizeBytes } of disks) {
    const files = components.map(({ host, component }) =>
      join(lab.cluster.host(host).folder, 'data/store/components', `${component}.data`),
    );
    await expectSame(files, sizeBytes);
  }
  return disks.length;
}

test('PostgreSQL keeps every commit, and each disk every byte, through the upgrade from 0.5.0 and the conversion', async ({
  signal,
  onTestFinished,
}) => {
  const lab = await bridgedLab(signal, { program: await buildRelease('a2c23b60'), settings });
  const [home, second, late] = lab.cluster.hosts;
  onTestFinished(showConsolesOnFailure(lab, await createVms(lab, home)));
  report('The VMs are created');
  await expect.poll(() => ssh(lab, 'hostname', 'accept-new'), patiently).toBe('db\n');
  await ssh(lab, setUp(scale));
  const bootId = await bootIdOf(lab);
  const pgbench = startPgbench(lab, scale);
  await expectCommits(pgbench, commitsPerStep);
  report('pgbench runs');

  await lab.holdfast(home, 'snapshot', 'create', 'db', 'old');
  const before = await exportSnapshot(lab, home, 'before');
  await expectAllInSync(home);
  expect((await api(home).hosts()).map(({ version }) => version)).toEqual(Array(3).fill('0.5.0'));
  report('The snapshot is exported');

  await upgrade(lab, second, home);
  await expectCommits(pgbench, commitsPerStep);
  await expectAllInSync(home);
  await late.crash();
  const dump = `of=${dataFolder}/dump bs=1M count=${missed.mebibytes} iflag=fullblock oflag=direct conv=fsync`;
  await ssh(lab, `yes | sudo dd ${dump}`);
  await expect.poll(() => behindOn(home, late), patiently).not.toEqual([]);
  report(`${second.name} is upgraded, and ${late.name} has missed writes`);

  await upgrade(lab, home, second);
  await expectCommits(pgbench, commitsPerStep);
  const liftLimit = await slowLink(lab, late, missed.rate);
  await late.powerOn();
  await startUpgraded(lab, late, home);
  // It may be repeated, and is refused if a host is slow to answer.
  const finish = () => api(home).call('POST /v1/cluster/upgrade/finish');
  await expect.poll(finish, patiently).toMatchObject({ state: 'complete', level: supportedLevel });
  // The race was reached: the conversion begins with a degraded disk.
  expect(await behindOn(home, late)).not.toEqual([]);
  report('The upgrade is finished');

  const conversion = async () => (await api(home).call('GET /v1/cluster/upgrade')).conversion;
  await expect.poll(async () => (await conversion())?.disksConverted, patiently).toBeGreaterThan(0);
  console.log(await lab.holdfast(home, 'cluster', 'upgrade', 'status'));
  await liftLimit();
  await expect.poll(conversion, patiently).toMatchObject({ disksLeft: 0, obstacles: [] });
  await expectCommits(pgbench, commitsPerStep);
  report(`The disks are converted, after ${pgbench.numbers.length} commits`);

  await pgbench.end();
  expect(await bootIdOf(lab)).toBe(bootId);
  await ssh(lab, restartCold);
  await expectIntact(lab, pgbench.numbers);
  await ssh(lab, `yes | sudo cmp --bytes=${missed.mebibytes}M - ${dataFolder}/dump`);
  report('The database is intact');

  const after = await exportSnapshot(lab, home, 'after');
  for (const [at, file] of before.entries()) await expectSame([file, after[at]]);
  const archives = ['archive.raw', 'archive-after.raw'].map((name) => join(lab.folder, name));
  await lab.holdfast(home, 'disk', 'export', 'archive/disk0', archives[1]);
  await expectSame(archives);
  await expectAllInSync(home);
  await lab.holdfast(home, 'vm', 'stop', 'db', '--force');
  await expectAllInSync(home);
  expect(await expectEqualReplicas(lab, home)).toBe((await conversion())?.disksConverted);
  const lines = lab.cluster.hosts.flatMap(({ log }) => readFileSync(log, 'utf8').split('\n'));
  expect(lines.filter((line) => alarms.test(line))).toEqual([]);
  expect(lab.daemonExits).toEqual([]);
  report('Every byte is the same');
});
