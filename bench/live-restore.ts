// A live restore beside an ordinary restore and start of the same backup, for 1 GiB and for a thin 1 TiB.
//
//   make bench-live-restore ARGS="[--repetitions 3] [--data-mib 896]"

import { randomBytes } from 'node:crypto';
import { closeSync, ftruncateSync, openSync, rmSync, writeSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { parse, stringify } from 'yaml';
import type { VmReply } from '../src/schema/vm/vm.ts';
import { RealCluster, withSlowGuests } from '../test/e2e/support/real-cluster.ts';
import { childrenOf, memoryMiB } from './harness/processes.ts';
import { heading, row } from './harness/report.ts';
import { median } from './harness/statistics.ts';

const { values } = parseArgs({
  options: {
    repetitions: { type: 'string', default: '3' },
    'data-mib': { type: 'string', default: '896' },
  },
});
const MiB = 2 ** 20;
const dataMiB = Number(values['data-mib']);
/** The start of the disk belongs to the guest. */
const guestMiB = 128;
const cluster = new RealCluster();
const repository = join(cluster.folder, 'repository');
const ask = (line: string): Promise<string> => cluster.ask('host-1', ...line.split(' '));

function withThinDisks(config: string): string {
  const settings = parse(withSlowGuests(config));
  return stringify({ ...settings, capacity: { ...settings.capacity, overcommitRatio: 1000 } });
}

/** Of a disk over which the data is spread evenly. */
async function backupOf(sizeMiB: number): Promise<string> {
  const path = join(cluster.folder, 'disk.raw');
  const file = openSync(path, 'w');
  ftruncateSync(file, sizeMiB * MiB);
  const stride = Math.floor((sizeMiB - guestMiB) / dataMiB);
  for (let at = 0; at < dataMiB; at += 1)
    writeSync(file, randomBytes(MiB), 0, MiB, (guestMiB + at * stride) * MiB);
  closeSync(file);
  await ask(`vm create db --memory 96MiB --boot counter --disk from=${path}`);
  rmSync(path);
  const { id } = JSON.parse(await ask(`--output json backup create db --to ${repository}`));
  await ask('vm remove db');
  return id;
}

/** The seconds from the command until each of the conditions holds. */
async function timed(
  command: string,
  ...conditions: ((vm: VmReply) => boolean)[]
): Promise<number[]> {
  const beganAtMs = performance.now();
  await ask(command);
  return Promise.all(
    conditions.map(async (holds) => {
      while (!holds(await cluster.api('host-1').vm('db'))) await sleep(100);
      return (performance.now() - beganAtMs) / 1000;
    }),
  );
}

async function round(backup: string): Promise<number[]> {
  const restore = `backup restore ${backup} --from ${repository}`;
  const remove = () => ask('vm stop db --force').then(() => ask('vm remove db'));
  const answers = ({ ready }: VmReply): boolean => ready;
  const isRestored = ({ spec }: VmReply): boolean => !spec.snapshots?.[0]?.restore;
  const ordinary = [
    ...(await timed(restore, isRestored)),
    ...(await timed('vm start db', answers)),
  ];
  await remove();
  const live = await timed(`${restore} --live --no-wait`, isRestored, answers);
  await remove();
  return [...ordinary, ...live];
}

try {
  await cluster.start(3, withThinDisks);
  heading(
    'disk',
    'restore, s',
    'live, s',
    'ratio',
    'start, s',
    'live, s',
    'ratio',
    "a daemon's peak, MiB",
  );
  for (const sizeMiB of [guestMiB + dataMiB, 2 ** 20]) {
    const backup = await backupOf(sizeMiB);
    const rounds: number[][] = [];
    while (rounds.length < Number(values.repetitions)) rounds.push(await round(backup));
    const middle = (at: number): number => median(rounds.map((times) => times[at] ?? 0));
    const figures = [0, 1].flatMap((at) => [
      middle(at),
      middle(at + 2),
      middle(at + 2) / middle(at),
    ]);
    const peak = Math.max(...childrenOf(process).map((pid) => memoryMiB({ pid }, 'VmHWM')));
    row(`${sizeMiB / 1024} GiB`, ...figures.map((one) => one.toFixed(2)), peak.toFixed(0));
  }
} finally {
  await cluster.end();
}
