// The metadata parts of the storage benchmark: writes and reads beside etcd, and the event loop while a host stalls.

import { mkdir } from 'node:fs/promises';
import path from 'node:path';
import { startCluster } from './cluster.mjs';
import { load as loadEtcd, put, range, startEtcd } from './etcd.mjs';
import { dist, folder, has, ms, options, repetitions } from './options.mjs';
import { end, waitFor } from './processes.mjs';
import { compare, measure, print, round } from './results.mjs';
import { median } from './samples.mjs';

async function profiled(hosts, what, work) {
  if (options.profile === undefined) return work();
  await mkdir(options.profile, { recursive: true });
  for (const { ask } of hosts) await ask('profile', { file: null });
  try {
    return await work();
  } finally {
    for (const { name, ask } of hosts) {
      const file = path.join(
        path.resolve(options.profile),
        `${what}.${name}.cpuprofile`.replaceAll(/[ /,]+/g, '-'),
      );
      await ask('profile', { file });
    }
  }
}

const children = (hosts) => hosts.map(({ child }) => child);

async function cluster(name, network) {
  const own = path.join(folder, name);
  await mkdir(own, { recursive: true });
  return startCluster({ dist, folder: own, network });
}

/** What HA keeps of a protected VM is about so long. */
const protection = 'p'.repeat(300);

export async function benchSet() {
  const hosts = await cluster('set', `${options.network}.3`);
  const [{ ask }] = hosts;
  const names = Array.from({ length: 1000 }, (_, index) => `vm-${index}`);
  const vms = await ask('create', { names, disks: [] });
  const folderOf = path.join(folder, 'etcd');
  const etcd = has('etcd', 'etcd')
    ? await startEtcd({ folder: folderOf, network: `${options.network}.4` })
    : null;
  const value = JSON.stringify({ turn: 1000, value: protection });
  const depths = [1, 32, 128, 1000];
  const what = (inFlight) => `SET, ${inFlight} in flight`;
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    for (const inFlight of depths) {
      await profiled(hosts, what(inFlight), () =>
        measure(what(inFlight), 'holdfast', children(hosts), () =>
          ask('set', { vms, inFlight, ms, value: protection }),
        ),
      );
      if (etcd === null) continue;
      const request = (index) =>
        put(`vm-${String(index % 1000).padStart(6, '0')}/ha/protection`, value);
      await measure(what(inFlight), 'etcd put', etcd.members, () =>
        loadEtcd({ client: etcd.client, inFlight, ms, request }),
      );
    }
  }
  for (const inFlight of depths) {
    print(what(inFlight));
    compare(what(inFlight), 'holdfast', 'etcd put');
  }
  etcd?.client.close();
  for (const child of [...children(hosts), ...(etcd?.members ?? [])]) await end(child);
}

/** A cluster whose directories know `count` VMs with one disk each, all with a protection record. */
async function crowd(hosts, template, from, to) {
  // All in step: hosts whose directories differ for longer than a heartbeat compare them as a whole.
  for (let index = from; index < to; index += 1000) {
    const part = { template, from: index, to: Math.min(to, index + 1000) };
    await Promise.all(hosts.map(({ ask }) => ask('learn', part)));
  }
  // While they learn they are late with heartbeats, and so not within reach of each other.
  for (const { ask, child } of hosts) {
    const isThere = async () => (await ask('accessible')) === to;
    // To ask is work for the host: not more often than it can do it.
    await waitFor(`${to} VMs are accessible`, isThere, child, 120_000, 1000);
  }
}

async function templateOf(hosts) {
  const [{ ask }] = hosts;
  const policy = { failuresToTolerate: 1, stripes: 1 };
  const disks = [{ name: 'disk0', sizeBytes: 2 ** 20, policy }];
  const [vm] = await ask('create', { names: ['template-vm'], disks });
  await ask('set', { vms: [vm], inFlight: 1, ms: 1, value: protection });
  return ask('knowledge', { vm });
}

const large = 100_000;

export async function benchGet({ flips }) {
  const hosts = await cluster(flips ? 'flip' : 'get', `${options.network}.5`);
  const [{ ask }] = hosts;
  const template = await templateOf(hosts);
  await crowd(hosts, template, 1, 10_000);
  if (!flips) await benchGetOf(hosts, 10_000, true);
  await crowd(hosts, template, 10_000, large);
  if (!flips) await benchGetOf(hosts, large, false);
  else await benchFlip(hosts, ask);
  for (const child of children(hosts)) await end(child);
}

async function benchGetOf(hosts, count, besideEtcd) {
  const what = `GET of ${count} VMs`;
  const [{ ask, child }] = hosts;
  const isBeside = besideEtcd && has('etcd', 'etcd');
  const etcd = isBeside
    ? await startEtcd({ folder: path.join(folder, 'etcd-get'), network: `${options.network}.6` })
    : null;
  const key = (index) => `ha/protection/vm-${String(index).padStart(6, '0')}`;
  const value = JSON.stringify({ turn: 1000, value: protection });
  if (etcd !== null) {
    let next = 0;
    const call = () =>
      new Promise((resolve, reject) => {
        const { path: method, message } = put(key(next++), value);
        etcd.client.call(method, message, (error) =>
          error === null ? resolve() : reject(new Error(error.message)),
        );
      });
    const worker = async () => {
      while (next < count) await call();
    };
    await Promise.all(Array.from({ length: 64 }, worker));
  }
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    await profiled([hosts[0]], what, () =>
      measure(what, 'holdfast', [child], () => ask('get', { repetitions: 20, expect: count })),
    );
    if (etcd === null) continue;
    const request = () => range('ha/protection/', 'ha/protection0');
    await measure(what, 'etcd range', etcd.members, () =>
      loadEtcd({ client: etcd.client, inFlight: 1, ms: Math.min(ms, 1000), request }),
    );
  }
  print(what);
  compare(what, 'holdfast', 'etcd range');
  etcd?.client.close();
  for (const member of etcd?.members ?? []) await end(member);
}

/** host-3 stands still until it counts as unreachable, then goes on. What the others do about it is
 * one turn of their event loops; the longest turn without that is told beside it. */
async function benchFlip(hosts, ask) {
  const third = hosts[2].child;
  const seen = { quiet: [], gone: [], back: [] };
  const longest = async () => (await ask('extremes')).longestTurnMs;
  const pause = (delayMs) => new Promise((resolve) => setTimeout(resolve, delayMs));
  await pause(6000); // what was learned is compared and written
  for (let repetition = 0; repetition < repetitions; repetition += 1) {
    await longest();
    await pause(3000);
    seen.quiet.push(await longest());
    await profiled([hosts[0]], 'flip', async () => {
      process.kill(third.pid, 'SIGSTOP');
      await waitFor(
        'host-3 counts as gone',
        async () => (await ask('reachable')) === 2,
        null,
        10_000,
      );
      await pause(100);
      seen.gone.push(await longest());
      process.kill(third.pid, 'SIGCONT');
      await waitFor('host-3 is back', async () => (await ask('reachable')) === 3, null, 20_000);
      await pause(100);
      seen.back.push(await longest());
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
    console.log(
      `  ${name.padEnd(22)} ${round(middle)} ms (${round(Math.min(...all))} to ${round(Math.max(...all))})${verdict}`,
    );
  }
}
