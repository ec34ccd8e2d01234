// The metadata parts of the storage benchmark: writes and reads beside etcd, and the event loop while a host stalls.

import { mkdir } from 'node:fs/promises';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { end, endAll, waitFor } from '../harness/processes.ts';
import { median, spread } from '../harness/statistics.ts';
import { type StoreHost, startCluster } from './cluster.ts';
import { type Etcd, loadEtcd, put, range, startEtcd } from './etcd.ts';
import { has, ms, newFolder, options, repetitions } from './options.ts';
import { measure, print } from './results.ts';

/** What HA keeps of a protected VM is about so long. */
const protection = 'p'.repeat(300);
const etcdValue = JSON.stringify({ turn: 1000, value: protection });
const large = 100_000;
const vmName = (index: number) => `vm-${String(index).padStart(6, '0')}`;

async function profiled(hosts: StoreHost[], what: string, work: () => Promise<void>) {
  if (options.profile === undefined) return work();
  await mkdir(options.profile, { recursive: true });
  for (const { ask } of hosts) await ask('startProfile');
  await work();
  for (const { name, ask } of hosts) {
    const file = `${what}.${name}.cpuprofile`.replaceAll(/[ /,]+/g, '-');
    await ask('saveProfile', path.resolve(options.profile, file));
  }
}

const etcdFor = async (part: string) =>
  has('etcd', 'etcd') ? startEtcd(newFolder(part, 'etcd'), `${options.network}.4`) : null;

export async function benchSet() {
  const hosts = await startCluster(newFolder('set'), `${options.network}.3`);
  const [{ ask }] = hosts;
  const children = hosts.map(({ child }) => child);
  const names = Array.from({ length: 1000 }, (_, index) => `vm-${index}`);
  const vms = await ask('create', names, []);
  const etcd = await etcdFor('set');
  const request = (index: number) => put(`${vmName(index % 1000)}/ha/protection`, etcdValue);
  const cases = [1, 32, 128, 1000].map((depth) => ({ depth, what: `SET, ${depth} in flight` }));
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    for (const { depth, what } of cases) {
      await profiled(hosts, what, () =>
        measure(what, 'holdfast', children, () => ask('set', vms, depth, ms, protection)),
      );
      if (etcd === null) continue;
      await measure(what, 'etcd put', etcd.members, () => loadEtcd(etcd.call, depth, ms, request));
    }
  }
  for (const { what } of cases) print(what, 'holdfast');
  await endAll();
}

/** Starts hosts whose directories `growTo` fills with VMs, each with one disk and a protection record. */
async function startCrowded(part: string) {
  const hosts = await startCluster(newFolder(part), `${options.network}.5`);
  const [first] = hosts;
  const policy = { failuresToTolerate: 1, stripes: 1 };
  const vms = await first.ask(
    'create',
    ['template-vm'],
    [{ name: 'disk0', sizeBytes: 2 ** 20, policy }],
  );
  await first.ask('set', vms, 1, 1, protection);
  const template = await first.ask('entries', vms);
  let known = 1;
  async function growTo(to: number) {
    // All in step: hosts whose directories differ for longer than a heartbeat compare them as a whole.
    while (known < to) {
      const next = Math.min(to, known + 1000);
      await Promise.all(hosts.map(({ ask }) => ask('learn', template, known, next)));
      known = next;
    }
    // While they learn they are late with heartbeats, and so not within reach of each other.
    for (const { ask, child } of hosts) {
      const isThere = async () => (await ask('accessible')) === to;
      // To ask is work for the host: not more often than it can do it.
      await waitFor(`${to} VMs are accessible`, isThere, child, 1000);
    }
  }
  await growTo(10_000);
  return { hosts, growTo };
}

export async function benchGet() {
  const { hosts, growTo } = await startCrowded('get');
  const etcd = await etcdFor('get');
  const fill = (index: number) => put(`ha/protection/${vmName(index)}`, etcdValue);
  if (etcd !== null) await loadEtcd(etcd.call, 64, Infinity, fill, 10_000);
  await benchGetOf(hosts[0], 10_000, etcd);
  for (const member of etcd?.members ?? []) await end(member);
  await growTo(large);
  await benchGetOf(hosts[0], large, null);
  await endAll();
}

async function benchGetOf(host: StoreHost, count: number, etcd: Etcd | null) {
  const what = `GET of ${count} VMs`;
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    await profiled([host], what, () =>
      measure(what, 'holdfast', [host.child], () => host.ask('get', 20, count)),
    );
    if (etcd === null) continue;
    const request = () => range('ha/protection/', 'ha/protection0');
    await measure(what, 'etcd range', etcd.members, () =>
      loadEtcd(etcd.call, 1, Math.min(ms, 1000), request),
    );
  }
  print(what, 'holdfast');
}

/** host-3 stands still until it counts as unreachable, then goes on. What the others do about it is
 * one turn of their event loops; the longest turn without that is told beside it. */
export async function benchFlip() {
  const { hosts, growTo } = await startCrowded('flip');
  await growTo(large);
  const [{ ask }, , { child: third }] = hosts;
  const seen = { quiet: [] as number[], gone: [] as number[], back: [] as number[] };
  await sleep(6000); // what was learned is compared and written
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    await ask('longestTurnMs');
    await sleep(3000);
    seen.quiet.push(await ask('longestTurnMs'));
    await profiled([hosts[0]], 'flip', async () => {
      third.kill('SIGSTOP');
      await waitFor('host-3 counts as gone', async () => (await ask('reachable')) === 2);
      await sleep(100);
      seen.gone.push(await ask('longestTurnMs'));
      third.kill('SIGCONT');
      await waitFor('host-3 is back', async () => (await ask('reachable')) === 3);
      await sleep(100);
      seen.back.push(await ask('longestTurnMs'));
    });
    process.stderr.write('.');
  }
  console.log(
    `\naccessibility of ${large} VMs when one of three hosts comes or goes: the longest turn`,
  );
  for (const [name, all] of Object.entries(seen)) {
    const middle = median(all);
    const verdict =
      name === 'quiet' ? '' : `; goal under 5 ms: ${middle < 5 ? 'reached' : 'MISSED'}`;
    console.log(`  ${name.padEnd(22)} ${spread(all)} ms${verdict}`);
  }
  await endAll();
}
