// The part `migration` of `make bench-failover`: Holdfast and plain QEMU take turns to migrate the built-in guest between
// two hosts of a lab, while a client pings it every 5 ms.

import { spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import type { LabCluster } from '../../src/lab/cluster.ts';
import { besideHosts } from '../../src/lab/infra/namespaces.ts';
import type { LabRecord } from '../../src/lab/labs.ts';
import { hasEnded } from '../../src/model/ha/migration.ts';
import { holdfast, inLab } from '../harness/lab.ts';
import { waitFor } from '../harness/processes.ts';
import { row } from '../harness/report.ts';
import { median, spread } from '../harness/statistics.ts';
import { PlainQemu } from './plain-qemu.ts';

const diskBytes = 16 * 2 ** 20;
/** Before and after each migration. A gap that is still open after it is waited for. */
const quietMs = 1500;

type Options = { repetitions: number; memory: string };
type Timing = { totalMs: number; gapMs: number };
type Results = Record<'holdfast' | 'plain', Timing[]>;

/** Resolves with the work's result and the longest time without a reply while it ran. */
async function pinged(lab: LabRecord, address: string, work: () => Promise<number>) {
  const [program, ...args] = [...besideHosts(lab.id), 'ping', '-D', '-n', '-i', '0.005', address];
  const ping = spawn(program, args, { stdio: ['ignore', 'pipe', 'ignore'] });
  const replies: number[] = [];
  createInterface(ping.stdout).on('line', (line) => {
    const [, seconds] = /^\[([\d.]+)\] \d+ bytes from/.exec(line) ?? [];
    if (seconds !== undefined) replies.push(Number(seconds) * 1000);
  });
  const untilItReplies = (sinceMs: number) =>
    waitFor(`a reply from ${address}`, () => (replies.at(-1) ?? 0) > sinceMs);
  try {
    await untilItReplies(0);
    await sleep(quietMs);
    const first = replies.length - 1;
    const totalMs = await work();
    await untilItReplies(Date.now() + quietMs);
    const gaps = replies.slice(first + 1).map((at, index) => at - (replies[first + index] ?? at));
    return { totalMs, gapMs: Math.max(...gaps) };
  } finally {
    ping.kill();
  }
}

/** Of a guest on h1. */
export function machineOf(cluster: LabCluster, vm: string) {
  return JSON.parse(readFileSync(join(cluster.host('h1').runDir, vm, 'launch.json'), 'utf8'))
    .machine;
}

/** To the other one of h1 and h2. Resolves with the total time. */
export async function migrateWithHoldfast(cluster: LabCluster, name: string) {
  const { client } = cluster.host('h3');
  const to = (await client.vm(name)).host === 'h1' ? 'h2' : 'h1';
  const beganAt = Date.now();
  let [migration] = await client.call('POST /v1/vms/:vm/migrate', { vm: name, body: { to } });
  if (migration === undefined) throw new Error(`${name} does not migrate`);
  while (!hasEnded(migration)) {
    await sleep(200);
    migration = await client.call('GET /v1/migrations/:id', { id: migration.id });
  }
  if (migration.phase !== 'completed') throw new Error(`${migration.phase}: ${migration.error}`);
  return Number(migration.endedAt) - beganAt;
}

async function measure(cluster: LabCluster, disks: number, { repetitions, memory }: Options) {
  const { lab, client } = cluster;
  const name = `vm${disks}`;
  const [ours, theirs] = [`192.0.2.${10 + disks}`, `192.0.2.${20 + disks}`];
  const devices = ['--nic=bridge=br0', ...Array<string>(disks).fill(`--disk=${diskBytes}B`)];
  await holdfast(cluster, 'vm', 'create', name, '--memory', memory, `--ip=${ours}/24`, ...devices);
  const { id } = await client.call('POST /v1/vms/:vm/start', { vm: name, body: { on: 'h1' } });
  const machine = machineOf(cluster, id);
  const twin = {
    ...machine,
    name: `plain${disks}`,
    nics: [{ ...machine.nics[0], mac: `52:54:00:00:00:0${disks}` }],
    cloudInit: { ip: { nic0: { address: `${theirs}/24` } } },
  };
  const plain = new PlainQemu(cluster, twin, machine.diskOrder);
  await plain.start(diskBytes);
  const results: Results = { holdfast: [], plain: [] };
  // Both have booted before either is measured.
  for (const address of [ours, theirs]) await pinged(lab, address, async () => 0);
  for (let round = 0; round < repetitions; round++) {
    results.holdfast.push(await pinged(lab, ours, () => migrateWithHoldfast(cluster, name)));
    results.plain.push(await pinged(lab, theirs, () => plain.migrate()));
  }
  plain.stop();
  await client.call('POST /v1/vms/:vm/stop', { vm: name, body: { force: true } });
  return results;
}

function compare(results: Results, key: keyof Timing) {
  const ours = results.holdfast.map((one) => one[key]);
  const theirs = results.plain.map((one) => one[key]);
  return {
    text: `median ${spread(ours)} ms; plain QEMU ${spread(theirs)} ms, of ${ours.length}`,
    moreMs: Math.round(median(ours) - median(theirs)),
    factor: (median(ours) / median(theirs)).toFixed(2),
  };
}

export const migration = (options: Options) =>
  inLab({ guestNetwork: true, accelerator: 'tcg' }, async (cluster) => {
    for (const disks of [1, 4]) {
      const results = await measure(cluster, disks, options);
      const what = `migration of ${options.memory} with ${disks === 1 ? '1 disk' : `${disks} disks`}`;
      const [gap, total] = [compare(results, 'gapMs'), compare(results, 'totalMs')];
      row(
        `${what}: longest gap in pings`,
        'at most 100 ms more',
        `${gap.text}: ${gap.moreMs} ms more`,
      );
      row(`${what}: total time`, 'at most 1.3 times', `${total.text}: ${total.factor} times`);
    }
  });
