// The rate of a drain beside a busy guest, as a part of its rate on an idle host, and what the drain costs that guest.
// One real daemon moves a disk back and forth between two devices, while fio reads another disk.
//
//   make bench-drain ARGS="[--repetitions 3] [--mebibytes 768]"

import { existsSync, mkdirSync, readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { changeConfig } from '../src/lab/infra/config-file.ts';
import { run } from '../src/lab/program.ts';
import { withoutQemu } from './harness/daemons.ts';
import { end, endAll, makeFolder, program, start, waitFor } from './harness/processes.ts';
import { spread } from './harness/statistics.ts';
import { fioFigures } from './storage/fio.ts';

const { values } = parseArgs({
  options: {
    repetitions: { type: 'string', default: '3' },
    mebibytes: { type: 'string', default: '768' },
  },
});
const mebibytes = Number(values.mebibytes);
const neighbourMiB = 16;
const at = makeFolder();
const config = at('h1', 'config.yaml');
const command = [program, '--socket', at('h1', 'data/run/api.sock')];
const holdfast = (...args: string[]) => run([...command, ...args]);
let [from, to] = [at('a'), at('b')];

async function startHost(): Promise<void> {
  const addresses = ['--storage-address', '127.0.79.1:7480', '--ha-address', '127.0.79.1:7481'];
  await run([program, 'cluster', 'init', '--host', 'h1', '--dir', at('h1'), ...addresses]);
  changeConfig(config, withoutQemu);
  for (const folder of [from, to, at('c')]) {
    mkdirSync(folder);
    const options = ['--class', folder === at('c') ? 'large' : 'fast', '--skip-mount-check'];
    await run([program, 'host', 'add-device', folder, ...options, '--config', config]);
  }
  const daemon = start([program, 'host', 'run', '--config', config], at('h1.log'));
  const isUp = async () => (await holdfast('host', 'list').catch(() => null)) !== null;
  await waitFor('the daemon answers', isUp, daemon, 200);
  for (const name of ['fast', 'large'])
    await holdfast(
      'policy',
      'create',
      `on-${name}`,
      '--failures-to-tolerate',
      '0',
      '--class',
      name,
    );
  await holdfast('host', 'drain-device', 'h1', to);
}

/** Creates a VM with a full disk, and serves that. Returns a way to run fio on it. */
async function served(vm: string, deviceClass: string, size: number) {
  const shape = ['--memory', '64MiB', '--policy', `on-${deviceClass}`, '--disk', `${size}MiB`];
  await holdfast('vm', 'create', vm, ...shape);
  const socket = at(`${vm}.sock`);
  const serve = [...command, 'disk', 'serve', `${vm}/disk0`, '--socket', socket];
  const server = start(serve, at(`${vm}.log`));
  await waitFor('the disk is served', async () => existsSync(socket), server);
  const target = ['--ioengine=nbd', `--uri=nbd+unix:///?socket=${socket}`, `--size=${size}m`];
  const fio = (...args: string[]) =>
    run(['fio', '--thread', '--name=load', '--output-format=json', ...target, ...args]);
  await fio('--rw=write', '--bs=1m', '--iodepth=4', '--end_fsync=1');
  return { server, fio };
}

function usedMiB(device: string): number {
  const folder = join(device, 'components');
  const names = existsSync(folder) ? readdirSync(folder) : [];
  const blocksOf = (name: string) =>
    statSync(join(folder, name), { throwIfNoEntry: false })?.blocks ?? 0;
  return names.reduce((total, name) => total + blocksOf(name) / 2048, 0);
}

type Neighbour = Awaited<ReturnType<typeof served>>;

async function readFor(seconds: number, { fio }: Neighbour) {
  const load = ['--rw=randread', '--bs=4k', '--iodepth=8', '--time_based', `--runtime=${seconds}`];
  return fioFigures(await fio(...load), { write: false });
}

/** The neighbour reads in runs of a second, of which those count that lie within the copy. */
async function drain(neighbour: Neighbour | null) {
  const runs: Awaited<ReturnType<typeof readFor>>[] = [];
  const copy = { hasBegun: false, isOver: false };
  const reading = (async () => {
    while (neighbour !== null && !copy.isOver) {
      const counts = copy.hasBegun;
      const figures = await readFor(1, neighbour);
      if (counts && !copy.isOver) runs.push(figures);
    }
  })();
  await holdfast('host', 'drain-device', 'h1', to, '--cancel');
  const drained = holdfast('host', 'drain-device', 'h1', from);
  const reaches = async (least: number) => {
    await waitFor(`${least} MiB are copied`, async () => usedMiB(to) >= least, undefined, 20);
    return { atMs: performance.now(), mebibytes: usedMiB(to) };
  };
  const first = await reaches(2 * neighbourMiB);
  copy.hasBegun = true;
  const last = await reaches(mebibytes);
  copy.isOver = true;
  await Promise.all([reading, drained]);
  await waitFor('the old replicas are deleted', async () => usedMiB(from) < 2);
  [from, to] = [to, from];
  return { rate: (1000 * (last.mebibytes - first.mebibytes)) / (last.atMs - first.atMs), runs };
}

await startHost();
await end((await served('db', 'fast', mebibytes)).server);
// The second neighbour is drained along with the disk, so it is always on one of the two devices.
const cases = [
  { where: 'another device', neighbour: await served('apart', 'large', neighbourMiB) },
  { where: 'the same device', neighbour: await served('beside', 'fast', neighbourMiB) },
].map((one) => ({ ...one, rates: [] as number[], reads: [] as number[], p99: [] as number[] }));
const idleRates: number[] = [];
while (idleRates.length < Number(values.repetitions)) {
  const idle = await drain(null);
  idleRates.push(idle.rate);
  for (const { neighbour, rates, reads, p99 } of cases) {
    const alone = await readFor(1, neighbour);
    const { rate, runs } = await drain(neighbour);
    rates.push(rate / idle.rate);
    reads.push(...runs.map((one) => one.perSecond / alone.perSecond));
    p99.push(...runs.map((one) => one.p99 / alone.p99));
  }
}
console.log(`A drain on an idle host: ${spread(idleRates)} MiB/s`);
for (const { where, rates, reads, p99 } of cases) {
  const guest =
    reads.length === 0
      ? 'the copy was too short to measure the guest'
      : `the guest has ${spread(reads)} of its reads, and ${spread(p99)} times its p99`;
  console.log(`Beside a guest on ${where}: ${spread(rates)} of that; ${guest}`);
}
await endAll();
