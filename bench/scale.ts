// What the size of a cluster costs: real daemons on loopback, with two light guests each.
//
//   make bench-scale ARGS="[idle] [master] [site] [--hosts 3,64] [--seconds 600] [--repetitions 5]"
//   make bench-scale ARGS="many --hosts 4 [--vms 500]"
//
// idle: the daemons' CPU time, and false alarms. master, site: those hosts are killed with their guests, and the slowest
// restart counts. many: the same for a host with many guests. The parts share one cluster of each size.
// With --guests 0, only the hosts that are to be killed get guests. --stretch N multiplies the heartbeat interval and the
// timeouts, so that more daemons fit on a small machine.

import { cpus, loadavg } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { timings } from '../src/model/limits.ts';
import { maxPageEvents } from '../src/model/monitoring/history.ts';
import { cpuUs, makeFolder, memoryMiB, waitFor } from './harness/processes.ts';
import { heading, row, runParts } from './harness/report.ts';
import { median, round, spread, sum } from './harness/statistics.ts';
import { Cluster, type Host, pollMs } from './scale/cluster.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    hosts: { type: 'string', default: '3,64' },
    guests: { type: 'string', default: '2' },
    'guest-interval': { type: 'string', default: '10000' },
    settle: { type: 'string', default: '120' },
    seconds: { type: 'string', default: '60' },
    repetitions: { type: 'string', default: '5' },
    stretch: { type: 'string', default: '1' },
    vms: { type: 'string', default: '500' },
    network: { type: 'string', default: '127.0.64' },
  },
});
const stretch = Number(values.stretch);
const alarms = 'host.suspected,host.failed,host.quarantined,master,vm.paused,failover';
/** The median restart after the master's death in the first cluster. */
let reference: { hosts: number; seconds: number } | null = null;

const report = ({ hosts }: Cluster, what: string, result: string) =>
  row(String(hosts.length), what, result);
const cpuOf = (hosts: readonly Host[]) => hosts.map(({ daemon }) => cpuUs(daemon ?? {}));

/** One page: the newest events of these types. */
async function eventsSince(cluster: Cluster, since: number, type: string) {
  const query = { since, type, limit: maxPageEvents };
  return (await cluster.client.call('GET /v1/history', { query })).events;
}

/** The percentage of a core that each living daemon takes during this time. */
async function loadOf({ alive }: Cluster, seconds: number): Promise<number[]> {
  const before = cpuOf(alive);
  await delay(seconds * 1000);
  return cpuOf(alive).map((us, index) => (us - (before[index] ?? 0)) / seconds / 1e4);
}

async function reportGrowth(cluster: Cluster): Promise<void> {
  const { length } = cluster.alive;
  if (length % 16 !== 0) return;
  await delay(10_000);
  report(
    cluster,
    `each of the first ${length} daemons, without guests, % of a core`,
    spread(await loadOf(cluster, 10)),
  );
}

async function idle(cluster: Cluster): Promise<void> {
  await delay(Number(values.settle) * 1000); // V8 still compiles, and shrinks its heap
  const since = Date.now();
  report(
    cluster,
    'idle daemon, % of a core',
    spread(await loadOf(cluster, Number(values.seconds))),
  );
  report(
    cluster,
    'its memory, MiB',
    spread(cluster.hosts.map(({ daemon }) => memoryMiB(daemon ?? {}, 'VmRSS'))),
  );
  const raised = await eventsSince(cluster, since, alarms);
  report(cluster, `false alarms in ${values.seconds} s`, String(raised.length));
  for (const { host, text } of raised.slice(0, 5)) console.error(`${host}: ${text}`);
}

/** Kills the hosts, and waits until their guests run elsewhere. */
async function fail(cluster: Cluster, victims: readonly Host[]) {
  const vms = await cluster.client.vms();
  const isVictim = (name: string | null) => victims.some((host) => host.name === name);
  const lost = new Set(vms.filter(({ host }) => isVictim(host)).map(({ id }) => id));
  await delay(Math.random() * stretch * timings.heartbeatIntervalMs);
  const at = cluster.kill(victims);
  const beforeUs = sum(cpuOf(cluster.alive));
  const allRun = async () => {
    // The list of hosts is much cheaper than that of the VMs.
    const others = (await cluster.client.hosts()).filter(({ name }) => !isVictim(name));
    if (sum(others.map((host) => host.vms)) < vms.length) return false;
    return (await cluster.client.vms()).every(
      ({ host, power }) => power === 'running' && !isVictim(host),
    );
  };
  await waitFor('all guests run again', allRun, null, pollMs);
  const cpuMs = (sum(cpuOf(cluster.alive)) - beforeUs) / 1000;
  const starts = (await eventsSince(cluster, at, 'vm.started')).filter(({ vm = '' }) =>
    lost.has(vm),
  );
  const pauses = (await eventsSince(cluster, at, 'vm.paused')).length;
  if (pauses > 0) report(cluster, 'pauses of guests on healthy hosts', String(pauses));
  return {
    guests: lost.size,
    cpuMs,
    seconds: (Math.max(...starts.map((start) => start.at)) - at) / 1000,
  };
}

/** A voter that has just started ends no lock for a lease, which would delay the next failover. */
async function restore(cluster: Cluster): Promise<void> {
  await cluster.bootAll();
  await cluster.untilHealthy();
  await delay(stretch * timings.leaseDurationMs);
}

async function master(cluster: Cluster): Promise<void> {
  const took: number[] = [];
  while (took.length < Number(values.repetitions)) {
    await restore(cluster);
    const victim = await cluster.master();
    if (!(await cluster.client.vms()).some(({ host }) => host === victim.name))
      await cluster.addGuests([victim], 2);
    took.push((await fail(cluster, [victim])).seconds);
    console.error(`the guests of ${victim.name} ran again after ${took.at(-1)} s`);
  }
  report(cluster, "restart after the master's death, s", spread(took));
  if (reference === null) reference = { hosts: cluster.hosts.length, seconds: median(took) };
  else
    report(
      cluster,
      `the same, relative to ${reference.hosts} hosts`,
      round(median(took) / reference.seconds),
    );
}

async function site(cluster: Cluster): Promise<void> {
  await restore(cluster);
  const victims = cluster.hosts.filter(({ member }) => member.site === 's3');
  const used = new Set((await cluster.client.vms()).map(({ host }) => String(host)));
  await cluster.addGuests(
    victims.filter(({ name }) => !used.has(name)),
    2,
  );
  const { guests, seconds, cpuMs } = await fail(cluster, victims);
  report(
    cluster,
    `restart of ${guests} guests after the death of a site of ${victims.length}, s`,
    round(seconds),
  );
  report(cluster, "all daemons' CPU time until then, s", round(cpuMs / 1000));
  report(cluster, 'daemon while that site is down, % of a core', spread(await loadOf(cluster, 10)));
}

async function many(cluster: Cluster): Promise<void> {
  await restore(cluster);
  const leader = await cluster.master();
  const victims = cluster.hosts.filter((host) => host !== leader).slice(0, 1);
  await cluster.addGuests(victims, Number(values.vms) - Number(values.guests));
  const { guests, seconds, cpuMs } = await fail(cluster, victims);
  report(cluster, `restart of the ${guests} guests of one host, s`, round(seconds));
  report(cluster, "all daemons' CPU time for each of them, ms", round(cpuMs / guests));
}

const folder = makeFolder();
console.log(
  `${cpus().length} processors, Node ${process.version}, load average ${loadavg()[0]?.toFixed(1)}`,
);
heading('hosts', 'what', 'measured');
for (const [index, hosts] of values.hosts.split(',').map(Number).entries()) {
  if (!(hosts >= 3 && hosts <= 64)) throw new Error('--hosts takes numbers from 3 to 64');
  const beganMs = performance.now();
  const guestIntervalMs = Number(values['guest-interval']);
  const cluster = await Cluster.form(folder(String(index)), {
    hosts,
    network: values.network,
    guestIntervalMs,
    stretch,
    onGrown: reportGrowth,
  });
  report(cluster, 'forming the cluster, s', round((performance.now() - beganMs) / 1000));
  const guests = await cluster.populate(Number(values.guests));
  report(cluster, `the same with ${guests} guests, s`, round((performance.now() - beganMs) / 1000));
  const parts = {
    idle: () => idle(cluster),
    master: () => master(cluster),
    site: () => site(cluster),
    many: () => many(cluster),
  };
  await runParts(parts, positionals, ['idle', 'master', 'site']);
  cluster.kill(cluster.hosts);
}
