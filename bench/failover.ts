// How long VMs are gone when something fails.
//
//   make bench-failover ARGS="[crash] [many] [ha] [storage] [load] [--failures N] [--qemu] [--fast] [--vms 100,200] [--minutes 30]"
//   make bench-failover ARGS="migration [--repetitions 9] [--memory 256MiB]"
//   make bench-failover ARGS="[uplink] [storage-link] [storage-switch] [storage-flood] [--repetitions 9] [--guests 48]"
//   make bench-failover ARGS="what-if"
//   make bench-failover ARGS="[ceph-restart] [ceph] [--failures N]"
//
// Each part writes scenarios, has `bin/holdfast lab run` play them on real daemons, and prints what was measured beside
// the goal. It judges nothing: machines are noisy, and this one may do other work.
//
// crash: five hosts lose their power one after the other, and get it back; whoever is master at that moment is known
// from the hosts. Of each failure the slowest VM counts, from the loss of power until the guest's processors run.
// many: one host with many process-guests dies. ha, storage: what must not happen, with guests counted that it did to.
// load: nothing happens, but that so many guests write, with no pause, that the processors have nothing left; only when
// it is asked for. --fast sets the timing profile `fast` in crash, many and load.
// migration, uplink, what-if, ceph: see failover/; also only when they are asked for.

import { readFileSync } from 'node:fs';
import { cpus, loadavg } from 'node:os';
import { parseArgs } from 'node:util';
import { run } from '../src/lab/program.ts';
import type { ScenarioResult } from '../src/scenario/scenario.ts';
import { restartsOnCeph, steadyStateOnCeph } from './failover/ceph.ts';
import { migration } from './failover/migration.ts';
import { play } from './failover/play.ts';
import { storageFlood, storageLink, storageSwitch } from './failover/second-path.ts';
import { uplink } from './failover/uplink.ts';
import { measureWhatIf } from './failover/what-if.ts';
import { heading, row, runParts } from './harness/report.ts';
import { percentile, sum } from './harness/statistics.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    failures: { type: 'string', default: '25' },
    qemu: { type: 'boolean', default: false },
    fast: { type: 'boolean', default: false },
    vms: { type: 'string', default: '100,200' },
    minutes: { type: 'string', default: '30' },
    repetitions: { type: 'string', default: '9' },
    guests: { type: 'string', default: '48' },
    memory: { type: 'string', default: '256MiB' },
  },
});
const failures = Number(values.failures);
const guest = values.qemu ? 'qemu' : 'process';
/** The built-in guest needs this much in QEMU. */
const memoryMiB = values.qemu ? 96 : 16;

const profileSteps = values.fast ? ['  - {at: 0s, timing: fast}'] : [];

const seconds = (ms: number) => `${(ms / 1000).toFixed(2)} s`;
const median = (list: number[]) => percentile(list, 0.5);

const hosts = ['h1', 'h2', 'h3', 'h4', 'h5'];
/** From one loss of power to the next, and to its return. Emulated guests boot for long. */
const cycleSeconds = values.qemu ? 30 : 16;
const bootSeconds = values.qemu ? 10 : 7;
/** By then the leases from before a switch of the profile have run out. */
const firstSeconds = 5;
/** In one lab; more of them in further ones. */
const mostInOneLab = 15;

async function crash() {
  const took = { ordinary: [] as number[], master: [] as number[] };
  let unknown = 0;
  for (let left = failures, first = 0; left > 0; left -= mostInOneLab, first += mostInOneLab) {
    const count = Math.min(left, mostInOneLab);
    // Each lab begins with another host, because the first one is its first master.
    const crashes = Array.from({ length: count }, (_, index) => ({
      host: hosts[(first / mostInOneLab + index) % hosts.length],
      atSeconds: firstSeconds + index * cycleSeconds,
    }));
    const result = await play('Hosts lose their power in turn', [
      `duration: ${firstSeconds + count * cycleSeconds}s`,
      `cluster: {hosts: ${hosts.length}, guest: ${guest}, secondPath: on}`,
      'vms:',
      ...hosts.map((host, index) => {
        const components = [0, 1, 2].map((next) => hosts[(index + next) % hosts.length]);
        return `  - {name: v${index + 1}, on: ${host}, memory: ${memoryMiB}MiB, disks: [4MiB], storageHosts: [${components.join()}]}`;
      }),
      'steps:',
      ...profileSteps,
      ...crashes.flatMap(({ host, atSeconds }) => [
        `  - {at: ${atSeconds}s, crash: ${host}}`,
        `  - {at: ${atSeconds + bootSeconds}s, boot: ${host}}`,
      ]),
      'expect:',
      // Asked for its answer: who is master.
      ...crashes.map(({ atSeconds }) => `  - {at: ${atSeconds}s, masters: [[${hosts.join()}]]}`),
    ]);
    for (const [index, { host, atSeconds }] of crashes.entries()) {
      const master = /^masters (\w+)$/.exec(result.checks[index]?.saw ?? '')?.[1];
      // On a slow machine the steps fall behind their times.
      const restarts = result.recoveries.filter(
        ({ failedAtMs }) => Math.abs(failedAtMs / 1000 - atSeconds) < cycleSeconds / 2,
      );
      if (restarts.length === 0) continue; // nothing ran there
      const ms = Math.max(
        ...restarts.map((one) => (one.startedAtMs ?? Number.POSITIVE_INFINITY) - one.failedAtMs),
      );
      if (master === undefined) unknown += 1;
      else took[master === host ? 'master' : 'ordinary'].push(ms);
    }
  }
  const text = (list: number[]) =>
    list.length === 0
      ? 'not seen'
      : `median ${seconds(median(list))}, worst ${seconds(Math.max(...list))}, of ${list.length}`;
  row(
    'power loss of any host, to the running guest',
    values.fast ? 'median under 2 s' : 'median 3.9 s',
    text([...took.ordinary, ...took.master]),
  );
  row('the same of an ordinary host', 'worst of 20: 6 s', text(took.ordinary));
  const more =
    took.ordinary.length === 0 || took.master.length === 0
      ? ''
      : `; median ${seconds(median(took.master) - median(took.ordinary))} more`;
  row("the same of the master's host", 'at most 1.5 s more', text(took.master) + more);
  if (unknown > 0) row('failures at which not one master answered', '', `${unknown}, left out`);
}

async function many() {
  for (const count of values.vms.split(',').map(Number)) {
    const watchedSeconds = 20 + Math.ceil(count / 10);
    const lines = [
      `duration: ${5 + watchedSeconds}s`,
      'cluster: {hosts: 4, guest: process}',
      'vms:',
      `  - {name: v, count: ${count}, on: h4, memory: 16MiB, disks: [1MiB]}`,
      'steps:',
      ...profileSteps,
      '  - {at: 5s, crash: h4}',
    ];
    // At the default of one write a second, 400 guests saturate two cores before any host has died.
    const result = await play('A host with many VMs dies', lines, ['--guest-interval=10000']);
    const took = result.recoveries.flatMap(({ failedAtMs, startedAtMs }) =>
      startedAtMs === null ? [] : [startedAtMs - failedAtMs],
    );
    const inTime = took.filter((ms) => ms <= 12_000).length;
    const end =
      took.length < count ? `${took.length} in all` : `all after ${seconds(Math.max(...took))}`;
    row(
      `a host with ${count} process-guests dies: all run elsewhere`,
      count === 500 ? 'within 12 s' : '(500 within 12 s)',
      `${inTime} after 12 s, half after ${seconds(median(took))}, ${end}`,
    );
  }
}

const ofEach = [
  'vms:',
  ...hosts
    .slice(0, 4)
    .map((host) => `  - {name: v-${host}, on: ${host}, memory: ${memoryMiB}MiB, disks: [4MiB]}`),
];

const counted = ({ counters: { pauses, resumes, restartAttempts } }: ScenarioResult) =>
  `${pauses} pauses, ${resumes} resumes, ${restartAttempts} restarts`;

async function ha() {
  const result = await play('The HA network alone splits', [
    'duration: 50s',
    `cluster: {hosts: 4, guest: ${guest}}`,
    ...ofEach,
    'steps:',
    '  - {at: 2s, partition: ha, groups: [[h1, h2], [h3, h4]]}',
    '  - {at: 32s, heal: all}',
  ]);
  row('HA network alone splits for 30 s, 4 VMs', '0 pauses, 0 restarts', counted(result));
}

async function storage() {
  const result = await play('The whole storage network is down', [
    'duration: 50s',
    `cluster: {hosts: 4, guest: ${guest}}`,
    ...ofEach,
    'steps:',
    '  - {at: 2s, partition: storage, groups: [[h1], [h2], [h3], [h4]]}',
    '  - {at: 32s, heal: all}',
    'expect:',
    '  - {at: 50s, vm: "*", state: running}',
  ]);
  const end = result.checks.at(-1)?.saw ?? '';
  row(
    'whole storage network down for 30 s, 4 VMs',
    '4 pauses, 4 resumes, 0 restarts',
    `${counted(result)}; 18 s later ${end}`,
  );
}

/** Of all processors since the machine was started, in ticks: busy, and all. */
function processorTime() {
  const ticks = readFileSync('/proc/stat', 'utf8').split(/ +/, 9).slice(1).map(Number);
  const [, , , idle = 0, wait = 0] = ticks;
  return { busy: sum(ticks) - idle - wait, all: sum(ticks) };
}

async function load() {
  const count = Number(values.vms.split(',').at(-1));
  const before = processorTime();
  const result = await play(
    'Many guests write',
    [
      `duration: ${Number(values.minutes) * 60}s`,
      `cluster: {hosts: 6, guest: ${guest}}`,
      'vms:',
      `  - {name: v, count: ${count}, memory: ${memoryMiB}MiB, disks: [4MiB]}`,
      ...(values.fast ? ['steps:', ...profileSteps] : []),
    ],
    ['--guest-interval', '0'],
  );
  const after = processorTime();
  const busy = Math.round((100 * (after.busy - before.busy)) / (after.all - before.all));
  const what = `${count} guests write for ${values.minutes} min, processors ${busy}% busy`;
  row(what, '0 pauses, 0 restarts', counted(result));
}

const parts = {
  crash,
  many,
  ha,
  storage,
  load,
  migration: () => migration({ repetitions: Number(values.repetitions), memory: values.memory }),
  uplink: () => uplink(Number(values.repetitions)),
  'storage-link': () => storageLink(Number(values.repetitions)),
  'storage-switch': () => storageSwitch(Number(values.repetitions)),
  'storage-flood': () => storageFlood(Number(values.repetitions), Number(values.guests)),
  'what-if': measureWhatIf,
  'ceph-restart': () => restartsOnCeph(failures),
  ceph: steadyStateOnCeph,
};
const commit = (await run(['git', 'rev-parse', '--short', 'HEAD'])).trim();
const average = () => loadavg()[0]?.toFixed(1);
console.log(
  `commit ${commit}, ${cpus().length} processors, Node ${process.version}, guests: ${['migration', 'uplink'].includes(positionals.join()) ? 'qemu' : guest}, timing: ${values.fast ? 'fast' : 'default'}, load average ${average()}`,
);
heading('what', 'goal', 'measured');
await runParts(parts, positionals, ['crash', 'many', 'ha', 'storage']);
console.log(`\nload average at the end ${average()}`);
