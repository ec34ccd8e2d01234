// One cluster across two rooms with a far witness: how much of a disk's reads crosses the link between the rooms, and how
// long the loss of a room takes, against the loss of a host on one switch. It runs in the lab, and needs root.
//
//   make bench-sites ARGS="[reads] [failover] [--vms 12] [--repetitions 3] [--mebibytes 256]"

import { randomBytes } from 'node:crypto';
import { appendFileSync, existsSync } from 'node:fs';
import { cpus } from 'node:os';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import type { LabCluster } from '../src/lab/cluster.ts';
import { run } from '../src/lab/program.ts';
import { holdfast, inLab, untilHealthy } from './harness/lab.ts';
import { addLine } from './harness/lines.ts';
import { end, makeFolder, program, start, waitFor } from './harness/processes.ts';
import { heading, row, runParts } from './harness/report.ts';
import { median, round, spread } from './harness/statistics.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    vms: { type: 'string', default: '12' },
    repetitions: { type: 'string', default: '3' },
    mebibytes: { type: 'string', default: '256' },
  },
});
const [vmCount, repetitions] = [Number(values.vms), Number(values.repetitions)];
const path = makeFolder();

const [east, west] = [
  ['h1', 'h2'],
  ['h3', 'h4'],
];
const lab = {
  cluster: 'guest: process, secondPath: on',
  guestIntervalMs: 1000,
  settings: { log: { level: 'info' } },
};
/** Returned voters end no lock for a lease, and the hosts' sessions begin anew. */
const settleMs = 8000;

function inRooms(
  measure: (cluster: LabCluster, linkBytes: () => Promise<number>) => Promise<void>,
) {
  const at = (site: string) => (name: string) => `{name: ${name}, site: ${site}}`;
  const hosts = [
    ...east.map(at('east')),
    ...west.map(at('west')),
    '{name: w, site: far, kind: witness}',
  ];
  return inLab({ ...lab, hosts: `[${hosts.join(', ')}]` }, async (cluster) => {
    const linkBytes = await addLine(cluster, { name: 'room', hosts: west, roundTripMs: 5 });
    await addLine(cluster, {
      name: 'far',
      hosts: ['w'],
      roundTripMs: 200,
      bitsPerSecond: 2e6,
      mtu: 1280,
    });
    await untilHealthy(cluster);
    await measure(cluster, linkBytes);
  });
}

/** h4 has no replica, and reads a whole disk. Either room's replica is listed first once. */
const reads = () =>
  inRooms(async (cluster, linkBytes) => {
    const [image, socket] = [path('image.raw'), path('disk.sock')];
    const bytes = Number(values.mebibytes) * 2 ** 20;
    for (let at = 0; at < bytes; at += 2 ** 20) appendFileSync(image, randomBytes(2 ** 20));
    for (const [name, hosts] of Object.entries({ east: 'h1,h3,w', west: 'h3,h1,w' })) {
      await holdfast(
        cluster,
        'vm',
        'create',
        name,
        '--memory=16MiB',
        `--disk=from=${image}`,
        `--storage-hosts=${hosts}`,
      );
      await untilHealthy(cluster);
      const serve = [
        '--socket',
        cluster.host('h4').socket,
        'disk',
        'serve',
        `${name}/disk0`,
        '--socket',
        socket,
      ];
      const server = start([process.execPath, program, ...serve], path('serve.log'));
      await waitFor('the disk is served', () => existsSync(socket), server);
      const before = await linkBytes();
      await run([
        'qemu-img',
        'compare',
        '-f',
        'raw',
        '-F',
        'raw',
        image,
        `nbd+unix:///?socket=${socket}`,
      ]);
      const percent = (100 * ((await linkBytes()) - before)) / bytes;
      await end(server);
      row(
        `all bytes on the link while ${values.mebibytes} MiB are read, the replica in ${name} first`,
        'under 1%',
        `${round(percent)}%`,
      );
    }
  });

/** The VMs run on the victims, and one more on h3, which must not notice. Returns the seconds until the last VM runs. */
async function losses(cluster: LabCluster, victims: readonly string[]): Promise<number[]> {
  const { client } = cluster.host('h3');
  const names = Array.from({ length: vmCount }, (_, index) => `v${index}`);
  for (const name of [...names, 'bystander'])
    await client.call('POST /v1/vms', {
      body: { name, memoryBytes: 2 ** 24, disks: [{ sizeBytes: 2 ** 20 }] },
    });
  const startOn = (vm: string, on: string) =>
    client.call('POST /v1/vms/:vm/start', { vm, body: { on } });
  await startOn('bystander', 'h3');
  const seconds: number[] = [];
  for (let turn = 0; turn < repetitions; turn += 1) {
    for (const [index, name] of names.entries())
      await startOn(name, victims[index % victims.length] as string);
    await untilHealthy(cluster);
    await sleep(settleMs + Math.random() * 500); // not always at the same point between two heartbeats
    const since = Date.now();
    await Promise.all(victims.map((host) => cluster.host(host).crash()));
    const eventsOf = async (type: string) =>
      (await client.call('GET /v1/history', { query: { since: `${since}`, type, limit: '1000' } }))
        .events;
    await waitFor(
      'all VMs run',
      async () => (await eventsOf('vm.started')).length >= vmCount,
      null,
      2000,
    );
    seconds.push((Math.max(...(await eventsOf('vm.started')).map(({ at }) => at)) - since) / 1000);
    for (const { text } of await eventsOf('vm.paused')) console.log(`HARM: ${text}`);
    if (turn === repetitions - 1) break;
    for (const host of victims.map((name) => cluster.host(name))) {
      await host.powerOn();
      cluster.startDaemon(host);
    }
    await untilHealthy(cluster);
    for (const vm of names)
      await client.call('POST /v1/vms/:vm/stop', { vm, body: { force: true } });
  }
  return seconds;
}

async function failover() {
  let [ofHost, ofRoom]: [number[], number[]] = [[], []];
  await inLab({ ...lab, hosts: '4' }, async (cluster) => {
    ofHost = await losses(cluster, ['h1']);
  });
  row(
    `a host with ${vmCount} VMs is lost on one switch: the last VM runs`,
    '',
    `${spread(ofHost)} s`,
  );
  await inRooms(async (cluster) => {
    ofRoom = await losses(cluster, east);
  });
  row(`a room with ${vmCount} VMs is lost: the last VM runs`, '', `${spread(ofRoom)} s`);
  row(
    'the room against the host',
    'at most 1.5 times',
    `${round(median(ofRoom) / median(ofHost))} times`,
  );
}

const commit = (await run(['git', 'rev-parse', '--short', 'HEAD'])).trim();
console.log(`commit ${commit}, ${cpus().length} processors, Node ${process.version}`);
heading('what', 'goal', 'measured');
await runParts({ reads, failover }, positionals);
