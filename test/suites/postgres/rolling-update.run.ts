// A database on a thin disk of 1 TiB with three replicas goes through a rolling update, and then loses its host in the
// middle of a resync. Three hosts are enough: the one that is being resynchronised votes, and the third is in sync.

import { join } from 'node:path';
import { expect, test } from 'vitest';
import { createClient } from '../../../src/api/client/client.ts';
import type { LabHost } from '../../../src/lab/host.ts';
import { run } from '../../../src/lab/program.ts';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';
import { address, patiently, showConsolesOnFailure } from '../../e2e/support/debian-guest.ts';
import {
  dataFolder,
  expectCommits,
  expectIntact,
  image,
  type Lab,
  type Pgbench,
  query,
  quickly,
  setUp,
  ssh,
  startPgbench,
  startProbe,
} from './database.ts';
import { slowLink } from './slow-link.ts';

const scale = 4;
/** What a replica misses before the last resync, and the rate of its link: the resync takes at least 50 s. */
const missed = { mebibytes: 512, rate: '80mbit' };

const vmOf = (lab: Lab) => lab.cluster.client.call('GET /v1/vms/:vm', { vm: 'db' });
const hostOfVm = async (lab: Lab): Promise<LabHost> =>
  lab.cluster.host(String((await vmOf(lab)).host));

/** The replicas of the database's disk, as the host `via` sees them. */
async function replicas(via: LabHost) {
  const { components, inSync, resync } = await createClient([via.socket]).call(
    'GET /v1/objects/:object',
    {
      object: 'db/disk1',
    },
  );
  const hosts = components
    .filter(({ component }) => inSync.includes(component))
    .map(({ host }) => host);
  const resyncing = components.filter(({ state }) => state === 'resyncing').map(({ host }) => host);
  return { inSync: hosts.sort(), resyncing, bytesDone: resync?.bytesDone ?? 0 };
}

async function expectInSync(lab: Lab, hosts: readonly LabHost[]): Promise<void> {
  const inSync = async () => (await replicas(await hostOfVm(lab))).inSync;
  await expect.poll(inSync, patiently).toEqual(hosts.map(({ name }) => name).sort());
}

async function startDatabase(lab: Lab): Promise<void> {
  const [any] = lab.cluster.hosts;
  await run(['ssh-keygen', '-q', '-t', 'ed25519', '-N', '', '-f', join(lab.folder, 'key')]);
  await lab.holdfast(any, 'policy', 'create', 'triple', '--replicas', '3');
  await lab.holdfast(
    any,
    ...['vm', 'create', 'db', '--memory', '512MiB', '--cpus', '1', '--nic', 'bridge=br0'],
    ...['--disk', `from=${image},policy=triple`, '--disk', '1TiB,policy=triple'],
    ...['--ssh-key', join(lab.folder, 'key.pub'), '--ip', `${address}/24,gateway=192.0.2.1`],
  );
  await lab.holdfast(any, 'vm', 'start', 'db');
}

/** As the manual has it. Resolves when the guest has written without the host. */
async function takeDown(lab: Lab, host: LabHost, pgbench: Pgbench): Promise<void> {
  const others = lab.cluster.hosts.filter((one) => one !== host);
  await lab.holdfast(others[0], 'host', 'ok-to-stop', host.name, '--wait', '10m');
  await lab.holdfast(others[0], 'host', 'maintenance', 'on', host.name);
  expect((await hostOfVm(lab)).name).not.toBe(host.name);
  const errors: string[] = [];
  expect([await host.shutDown((error) => errors.push(error)), errors]).toEqual(['off', []]);
  await expectInSync(lab, others);
  await expectCommits(pgbench);
}

async function boot(lab: Lab, host: LabHost): Promise<void> {
  await host.powerOn();
  lab.cluster.startDaemon(host);
}

/** Each host runs the guest when its turn comes, so each reboot has a migration. */
async function reboot(lab: Lab, host: LabHost, pgbench: Pgbench): Promise<void> {
  const via = lab.cluster.hosts.find((one) => one !== host) as LabHost;
  if ((await hostOfVm(lab)) !== host)
    await lab.holdfast(via, 'vm', 'migrate', 'db', '--to', host.name);
  await takeDown(lab, host, pgbench);
  await boot(lab, host);
  await expectInSync(lab, lab.cluster.hosts);
  await lab.holdfast(via, 'host', 'maintenance', 'off', host.name);
  // The guest returns by itself.
  const place = () => vmOf(lab).then((vm) => [vm.host, vm.migration]);
  await expect.poll(place, patiently).toEqual([host.name, undefined]);
  await expectCommits(pgbench);
}

/** Cuts the power of the guest's host while another is being resynchronised. Returns the two that are left. */
async function loseHostInResync(lab: Lab, pgbench: Pgbench): Promise<LabHost[]> {
  const victim = await hostOfVm(lab);
  const [behind, survivor] = lab.cluster.hosts.filter((one) => one !== victim);
  await takeDown(lab, behind, pgbench);
  const dump = `of=${dataFolder}/dump bs=1M count=${missed.mebibytes} iflag=fullblock oflag=direct conv=fsync`;
  await ssh(lab, `yes | sudo dd ${dump}`);
  const liftLimit = await slowLink(lab, behind, missed.rate);
  await boot(lab, behind);
  await expect.poll(async () => (await replicas(victim)).bytesDone, quickly).toBeGreaterThan(0);
  await expectCommits(pgbench, 20);
  await expect.poll(() => replicas(victim), quickly).toMatchObject({ resyncing: [behind.name] });
  await victim.crash();
  // The race was reached: the resync had begun, and had not ended when its source was lost.
  expect((await replicas(survivor)).inSync).not.toContain(behind.name);
  await liftLimit();
  return [behind, survivor];
}

test('PostgreSQL keeps every commit through a rolling update, and the loss of its host during a resync', async ({
  signal,
  onTestFinished,
}) => {
  const settings = { capacity: { overcommitRatio: 100 } };
  const lab = await bridgedLab(signal, { losesUnsynced: true, settings });
  await startDatabase(lab);
  onTestFinished(showConsolesOnFailure(lab, (await vmOf(lab)).id));
  await expect.poll(() => ssh(lab, 'hostname', 'accept-new'), patiently).toBe('db\n');
  await ssh(lab, setUp(scale));
  expect(Number(await ssh(lab, `findmnt -bno SIZE ${dataFolder}`))).toBeGreaterThan(0.99 * 2 ** 40);
  await expect
    .poll(() => vmOf(lab), patiently)
    .toMatchObject({ protection: { status: 'protected' } });

  const pgbench = startPgbench(lab, scale);
  let probe = startProbe(lab);
  const longestMs: number[] = [];
  function report(phase: string): void {
    const waitsMs = probe.numbers.splice(0);
    expect(waitsMs.length, `the probe says: ${probe.problem()}`).toBeGreaterThan(0);
    longestMs.push(Math.max(...waitsMs));
    console.log(
      `${phase}: ${pgbench.numbers.length} commits so far, longest wait for I/O ${longestMs.at(-1)} ms`,
    );
  }
  await expectCommits(pgbench);
  await expect.poll(() => probe.numbers.length, patiently).toBeGreaterThan(0);
  report('All hosts up');
  for (const host of lab.cluster.hosts) {
    await reboot(lab, host, pgbench);
    report(`Reboot of ${host.name}`);
  }

  const left = await loseHostInResync(lab, pgbench);
  const lostAtMs = performance.now();
  report('Absence and resync of a replica');
  await expect.poll(() => ssh(lab, 'hostname'), patiently).toBe('db\n');
  await Promise.all([pgbench.end(), probe.end()]);
  probe = startProbe(lab);
  await expect.poll(() => ssh(lab, query('SELECT 1')), patiently).toBe('1\n');
  console.log(
    `PostgreSQL answers ${Math.round((performance.now() - lostAtMs) / 1000)} s after the loss`,
  );
  await expectIntact(lab, pgbench.numbers);
  await ssh(lab, `yes | sudo cmp --bytes=${missed.mebibytes}M - ${dataFolder}/dump`);
  await expectInSync(lab, left);
  await expectCommits(startPgbench(lab, scale));
  report('After the loss of the host');
  console.log(`The longest wait for I/O was ${Math.max(...longestMs)} ms`);
  expect(lab.daemonExits).toEqual([]);
});
