// The part `migration` of `make bench-failover`: Holdfast and plain QEMU take turns to migrate the built-in guest between
// two hosts of a lab, while a client pings it every 5 ms.

import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { getMigration, migrateVm } from '../../dist/api/client/operations/migration.js';
import { startReaper } from '../../dist/cli/shell/process/reaper.js';
import { LabCluster } from '../../dist/lab/cluster.js';
import { besideHosts } from '../../dist/lab/infra/namespaces.js';
import { registerLab, remove } from '../../dist/lab/labs.js';
import { holdfast, run } from '../../dist/lab/program.js';
import { hasEnded } from '../../dist/model/ha/migration.js';
import { readScenario } from '../../dist/scenario/read.js';
import { waitFor } from '../storage/processes.mjs';
import { median } from '../storage/samples.mjs';
import { PlainQemu } from './plain-qemu.mjs';

const diskBytes = 16 * 2 ** 20;
/** Before and after each migration. A gap that is still open after it is waited for. */
const quietMs = 1500;

/** Resolves with the work's result and the longest time without a reply while it ran. */
async function pinged(lab, address, work) {
  const [program, ...args] = [...besideHosts(lab.id), 'ping', '-D', '-n', '-i', '0.005', address];
  const ping = spawn(program, args, { stdio: ['ignore', 'pipe', 'ignore'] });
  const replies = [];
  createInterface(ping.stdout).on('line', (line) => {
    const [, seconds] = /^\[([\d.]+)\] \d+ bytes from/.exec(line) ?? [];
    if (seconds !== undefined) replies.push(Number(seconds) * 1000);
  });
  const untilItReplies = (sinceMs) =>
    waitFor(`a reply from ${address}`, () => replies.at(-1) > sinceMs, null, 120_000);
  try {
    await untilItReplies(0);
    await sleep(quietMs);
    const first = replies.length - 1;
    const totalMs = await work();
    await untilItReplies(Date.now() + quietMs);
    const gaps = replies.slice(first + 1).map((at, index) => at - replies[first + index]);
    return { totalMs, gapMs: Math.max(...gaps) };
  } finally {
    ping.kill();
  }
}

async function migrateWithHoldfast({ client }, name) {
  const to = (await client.vm(name)).host === 'h1' ? 'h2' : 'h1';
  const beganAt = Date.now();
  let [migration] = await migrateVm(client, name, { to });
  while (!hasEnded(migration))
    migration = await sleep(200).then(() => getMigration(client, migration.id));
  if (migration.phase !== 'completed') throw new Error(`${migration.phase}: ${migration.error}`);
  return migration.endedAt - beganAt;
}

async function measure(cluster, disks, { repetitions, memory }, signal) {
  const { lab, client, hosts } = cluster;
  const name = `vm${disks}`;
  const [ours, theirs] = [10, 20].map((base) => `192.0.2.${base + disks}`);
  await run([
    ...[process.execPath, holdfast, '--socket', hosts[0].socket, 'vm', 'create', name],
    ...['--memory', memory, '--nic', 'bridge=br0', '--ip', `${ours}/24`],
    ...Array.from({ length: disks }, () => ['--disk', `${diskBytes}B`]).flat(),
  ]);
  const { id } = await client.startVm(name, { on: 'h1' });
  const { machine } = JSON.parse(readFileSync(join(hosts[0].runDir, id, 'launch.json'), 'utf8'));
  const twin = {
    ...machine,
    name: `plain${disks}`,
    nics: [{ ...machine.nics[0], mac: `52:54:00:00:00:0${disks}` }],
    cloudInit: { ip: { nic0: { address: `${theirs}/24` } } },
  };
  const plain = await PlainQemu.start(cluster, twin, machine.diskOrder, diskBytes);
  const results = { holdfast: [], plain: [] };
  try {
    // Both have booted before either is measured.
    for (const address of [ours, theirs]) await pinged(lab, address, () => 0);
    for (let round = 0; round < repetitions; round++) {
      signal.throwIfAborted();
      results.holdfast.push(await pinged(lab, ours, () => migrateWithHoldfast(cluster, name)));
      results.plain.push(await pinged(lab, theirs, () => plain.migrate()));
    }
  } finally {
    await plain.stop();
  }
  await client.stopVm(name, { force: true });
  return results;
}

function compare(results, key) {
  const [ours, theirs] = [results.holdfast, results.plain].map((all) => all.map((one) => one[key]));
  const text = (all) =>
    `${Math.round(median(all))} ms (${Math.round(Math.min(...all))} to ${Math.round(Math.max(...all))})`;
  return {
    text: `median ${text(ours)}; plain QEMU ${text(theirs)}, of ${ours.length}`,
    moreMs: Math.round(median(ours) - median(theirs)),
    factor: (median(ours) / median(theirs)).toFixed(2),
  };
}

export async function migration(options, row, signal) {
  const scenario = readScenario('{name: Migrations, duration: 1s, cluster: {hosts: 3}, vms: []}');
  const hosts = scenario.cluster.hosts.map(({ name }) => name);
  const lab = registerLab({ kind: 'run', scenario: scenario.name, hosts });
  const reaper = startReaper(holdfast, ['lab', 'down', lab.id]);
  let isOver = false;
  try {
    const cluster = await LabCluster.start({
      lab,
      scenario,
      signal,
      guestIntervalMs: null,
      guestNetwork: true,
      accelerator: 'tcg',
      say: () => undefined,
      onDaemonExit: (host, why) => isOver || console.error(`the daemon of ${host} exited: ${why}`),
    });
    for (const disks of [1, 4]) {
      const results = await measure(cluster, disks, options, signal);
      const what = `migration of ${options.memory} with ${disks === 1 ? '1 disk' : `${disks} disks`}`;
      const [gap, total] = [compare(results, 'gapMs'), compare(results, 'totalMs')];
      row(
        `${what}: longest gap in pings`,
        'at most 100 ms more',
        `${gap.text}: ${gap.moreMs} ms more`,
      );
      row(`${what}: total time`, 'at most 1.3 times', `${total.text}: ${total.factor} times`);
    }
  } finally {
    isOver = true;
    await remove(lab, 60_000);
    await reaper.dismiss();
  }
}
