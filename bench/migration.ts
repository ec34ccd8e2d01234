// Holdfast and plain QEMU, with TLS and multifd, take turns to migrate a guest whose memory is in use. Needs root.
// `--link` slows the storage network down, and measures the delay of other traffic on it.
//
// Usage: make bench-migration ARGS="[--mebibytes 2048] [--repetitions 5] [--link 1gbit]"

import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { parseArgs, promisify } from 'node:util';
import type { LabCluster } from '../src/lab/cluster.ts';
import { addressOf, inHost, interfaceOf } from '../src/lab/infra/namespaces.ts';
import { readArguments, readOrNull } from '../src/lab/infra/processes.ts';
import { run } from '../src/lab/program.ts';
import { machineOf, migrateWithHoldfast } from './failover/migration.ts';
import { PlainQemu } from './failover/plain-qemu.ts';
import { addLoadImages, holdfast, inLab } from './harness/lab.ts';
import { childrenOf, cpuUs, mainThreadCpuUs, waitFor } from './harness/processes.ts';
import { heading, row } from './harness/report.ts';
import { median, spread, sum } from './harness/statistics.ts';

const { values } = parseArgs({
  options: {
    mebibytes: { type: 'string', default: '2048' },
    repetitions: { type: 'string', default: '5' },
    link: { type: 'string' },
  },
});
/** The guest fills all whole steps of this size, and its kernel gets one more. */
const stepMiB = 256;
const usedMiB = Math.ceil(Number(values.mebibytes) / stepMiB) * stepMiB;
const diskBytes = 16 * 2 ** 20;
const sampleMs = 25;

/** Samples the CPU time of processes that begin and end meanwhile. The returned function stops, and has it in ms. */
function meter(count: number, find: () => (number | null)[], read = cpuUs): () => number[] {
  const before = new Map(find().map((pid) => [pid, pid === null ? 0 : read({ pid })]));
  const used = new Map<number, number>();
  const sample = (): void => {
    for (const pid of used.size < count ? find() : used.keys()) {
      try {
        if (pid !== null) used.set(pid, (read({ pid }) - (before.get(pid) ?? 0)) / 1000);
      } catch {
        // It has exited.
      }
    }
  };
  const timer = setInterval(sample, sampleMs).unref();
  return () => {
    clearInterval(timer);
    if (used.size < count) throw new Error(`Only ${used.size} of ${count} processes were seen`);
    return [...used.values()];
  };
}

async function migrateAndMeter(cluster: LabCluster, vm: string) {
  const hosts = cluster.hosts.slice(0, 2);
  const daemons = () => hosts.map(({ daemon }) => Number(daemon));
  const relays = () =>
    daemons()
      .flatMap((pid) => childrenOf({ pid }))
      .filter((pid) => readArguments(pid)[1]?.startsWith('--relay'));
  await waitFor('the last relays have exited', () => relays().length === 0);
  const meters = {
    daemons: meter(2, daemons),
    control: meter(2, daemons, mainThreadCpuUs),
    relays: meter(2, relays),
    qemus: meter(2, () => hosts.map((host) => host.guestOf(vm))),
  };
  const totalMs = await migrateWithHoldfast(cluster, vm);
  const daemonsMs = sum(meters.daemons());
  return {
    totalMs,
    daemonsMs,
    withRelaysMs: daemonsMs + sum(meters.relays()),
    qemusMs: sum(meters.qemus()),
    controlMs: Math.max(...meters.control()),
  };
}

/** Adds the median round-trip time between the two hosts during the work to `delays`. */
async function pinged<T>({ lab }: LabCluster, delays: number[], work: () => Promise<T>) {
  if (values.link === undefined) return work();
  const [program, ...args] = [...inHost(lab.id, 'h1'), 'ping', '-i0.05', addressOf('storage', 1)];
  const ping = promisify(execFile)(program, args);
  const result = await work().finally(() => ping.child.kill('SIGINT'));
  delays.push(median((await ping).stdout.match(/(?<=time=)[\d.]+/g)?.map(Number) ?? []));
  return result;
}

async function slowDown({ lab }: LabCluster, rate: string): Promise<void> {
  const queue = ['tbf', 'rate', rate, 'burst', '128k', 'latency', '200ms'];
  for (const host of ['h1', 'h2']) {
    await run([
      ...inHost(lab.id, host),
      'tc',
      'qdisc',
      'add',
      'dev',
      interfaceOf('storage'),
      'root',
      ...queue,
    ]);
  }
}

function compare(what: string, ours: number[], beside: string, theirs: number[]): void {
  row(what, spread(ours), beside, spread(theirs), (median(ours) / median(theirs)).toFixed(2));
}

await inLab({ accelerator: 'tcg', cluster: 'options: {leaseDuration: 20s}' }, async (cluster) => {
  await addLoadImages(cluster);
  const sizes = [`--memory=${usedMiB + stepMiB}MiB`, `--disk=${diskBytes}B`];
  await holdfast(cluster, 'vm', 'create', 'big', '--boot=memory', ...sizes);
  await holdfast(cluster, 'vm', 'start', 'big', '--on=h1');
  const { id } = await cluster.client.vm('big');
  const machine = machineOf(cluster, id);
  const plain = new PlainQemu(cluster, { ...machine, name: 'plain' }, machine.diskOrder);
  await plain.start(diskBytes);
  for (const log of [join(cluster.host('h1').runDir, id, 'serial.log'), plain.serialLog]) {
    const isFull = () => readOrNull(log)?.includes(`load: ${usedMiB}`) === true;
    await waitFor('the guest has filled its memory', isFull, null, 200);
  }
  if (values.link !== undefined) await slowDown(cluster, values.link);

  const ours: Awaited<ReturnType<typeof migrateAndMeter>>[] = [];
  const [plainMs, ourDelays, plainDelays]: [number[], number[], number[]] = [[], [], []];
  for (let round = 0; round < Number(values.repetitions); round++) {
    ours.push(await pinged(cluster, ourDelays, () => migrateAndMeter(cluster, id)));
    plainMs.push(await pinged(cluster, plainDelays, () => plain.migrate()));
  }
  plain.stop();

  const all = (key: keyof (typeof ours)[number]) => ours.map((one) => one[key]);
  heading(`${usedMiB} MiB in use`, 'Holdfast, ms', 'beside', 'ms', 'ratio');
  compare('Total time', all('totalMs'), 'plain QEMU', plainMs);
  compare('CPU of both daemons', all('daemonsMs'), 'CPU of both QEMUs', all('qemusMs'));
  compare('The same with their relays', all('withRelaysMs'), 'the same', all('qemusMs'));
  compare('CPU of the busier control thread', all('controlMs'), 'total time', all('totalMs'));
  if (values.link !== undefined) compare('Ping on the link', ourDelays, 'plain QEMU', plainDelays);
});
