// Whether the scrub keeps its interval: whole passes over a full disk, on an idle device and under fio's writes. The
// interval is so short that it needs about the rate of a weekly pass over 30 TiB.

import { readFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { run } from '../../src/lab/program.ts';
import { hostNames, startDaemons, withoutQemu } from '../harness/daemons.ts';
import { end, start } from '../harness/processes.ts';
import { heading, row } from '../harness/report.ts';
import { spread } from '../harness/statistics.ts';
import { has, newFolder, options, repetitions } from './options.ts';

type Daemons = Awaited<ReturnType<typeof startDaemons>>;

const MiB = 2 ** 20;
const diskMiB = 2048;
const intervalS = 40;
const neededMiBPerS = diskMiB / intervalS;

interface Pass {
  readonly seconds: number;
  /** What the daemon has fetched from the device, not from the page cache. */
  readonly deviceMiB: number;
}

export async function benchScrub(): Promise<void> {
  if (!has('fio', 'fio')) return;
  const folder = newFolder('scrub');
  const settings = { ...withoutQemu, timings: { scrubInterval: `${intervalS}s` } };
  const daemons = await startDaemons(folder, `${options.network}.9`, settings);
  const socket = await serveDisk(daemons, folder);
  const fio = ['fio', '--name=scrub', '--ioengine=nbd', `--uri=nbd+unix:///?socket=${socket}`];
  await run([...fio, '--rw=write', '--bs=1M', '--iodepth=4', '--refill_buffers', '--end_fsync=1']);
  const writes = ['--rw=randwrite', '--bs=4k', '--iodepth=16', '--fsync=16', '--time_based'];
  // This pass began while the disk was being filled.
  await nextPass(daemons);

  const passes = { idle: [] as Pass[], 'under 4 KiB random writes': [] as Pass[] };
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    passes.idle.push(await nextPass(daemons));
    const load = start(
      [...fio, ...writes, '--thread', '--runtime=1d'],
      path.join(folder, 'fio.log'),
    );
    passes['under 4 KiB random writes'].push(await nextPass(daemons));
    load.exited.throwIfAborted();
    await end(load);
  }
  await Promise.all(daemons.processes.map(end));

  console.log(`\nA pass over ${diskMiB} MiB in ${intervalS} s needs ${neededMiBPerS} MiB/s.`);
  heading('scrub', 'seconds', 'MiB/s', 'of the rate needed', 'MiB from the device');
  for (const [name, all] of Object.entries(passes)) {
    const rates = all.map(({ seconds }) => diskMiB / seconds);
    row(
      name,
      spread(all.map(({ seconds }) => seconds)),
      spread(rates),
      spread(rates.map((rate) => rate / neededMiBPerS)),
      spread(all.map(({ deviceMiB }) => deviceMiB)),
    );
  }
}

/** A disk with replicas on the first two hosts. Returns its socket on the first. */
async function serveDisk({ client }: Daemons, folder: string): Promise<string> {
  const disks = [{ sizeBytes: diskMiB * MiB }];
  await client.call('POST /v1/vms', {
    body: { name: 'full', memoryBytes: 96 * MiB, disks, hosts: hostNames },
  });
  const socket = path.join(folder, 'full.sock');
  await new Promise((onServing, reject) => {
    const events = { signal: new AbortController().signal, onServing };
    client
      .serveDisk({ vm: 'full', disk: 'disk0' }, { socket, readOnly: false }, events)
      .then((ended) => reject(new Error(`the disk is not served: ${ended?.message}`)), reject);
  });
  return socket;
}

/** Measures from now until the first host completes a pass. */
async function nextPass({ client, processes: [daemon] }: Daemons): Promise<Pass> {
  const readMiB = (): number =>
    Number(/^read_bytes: (\d+)/m.exec(readFileSync(`/proc/${daemon?.pid}/io`, 'utf8'))?.[1]) / MiB;
  const [beganMs, beforeMiB] = [performance.now(), readMiB()];
  for (let lastAgeMs = 0; ; await sleep(200)) {
    const scrub = (await client.hosts())[0]?.devices?.[0]?.scrub;
    if (scrub == null || scrub.skipped.length > 0) throw new Error('the scrub does not work');
    if (scrub.completed && scrub.ageMs < lastAgeMs) break;
    lastAgeMs = scrub.ageMs;
  }
  return { seconds: (performance.now() - beganMs) / 1000, deviceMiB: readMiB() - beforeMiB };
}
