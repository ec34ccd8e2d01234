// Three real daemons on loopback addresses, set up with the command line as a user would. Disks are served by
// `disk serve`, through the same data path as a guest's.

import { execFile } from 'node:child_process';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { start, waitFor } from './processes.mjs';

const run = promisify(execFile);
const names = ['h1', 'h2', 'h3'];
const heartbeatIntervalMs = 500;

export async function startDaemons({ dist, folder, network, profile }) {
  const program = path.join(dist, '../bin/holdfast');
  const at = (...parts) => path.join(folder, ...parts);
  const viaFirst = ['--context', at('h1/context.yaml')];
  const holdfast = async (...args) => (await run(program, args)).stdout.trim();
  const preload = path.join(import.meta.dirname, '../api/heartbeats.cjs');
  const env = { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` };
  if (profile) env.NODE_OPTIONS += ' --perf-basic-prof-only-functions';
  const { createClient } = await import(pathToFileURL(path.join(dist, 'api/client/client.js')));
  mkdirSync(folder, { recursive: true, mode: 0o700 });

  const processes = [];
  let client = null;
  for (const [index, name] of names.entries()) {
    const address = `${network}.${index + 1}`;
    const command =
      index === 0
        ? ['cluster', 'init', '--host']
        : ['host', 'join', '--token', await holdfast(...viaFirst, 'host', 'token'), '--name'];
    const addresses = ['--storage-address', `${address}:7480`, '--ha-address', `${address}:7481`];
    await holdfast(...command, name, '--dir', at(name), ...addresses);
    const config = at(name, 'config.yaml');
    const text = readFileSync(config, 'utf8');
    writeFileSync(config, text.replace('hypervisor:', '$&\n  driver: process'));
    const options = { log: at(`${name}.log`), env, cwd: at(name) };
    const daemon = start(program, ['host', 'run', '--config', config], options);
    processes.push(daemon);
    client ??= createClient(readFileSync(at('h1/context.yaml'), 'utf8').match(/\/\S+\.sock/g));
    const isOnline = async () => {
      const hosts = await client.hosts().catch(() => []);
      return hosts.filter(({ storage }) => storage === 'reachable').length === index + 1;
    };
    await waitFor(`${name} is online`, isOnline, daemon, 60_000, 100);
  }

  return {
    processes,
    folder,
    /** Creates a VM with one disk, which h1 serves. Its replicas are on h1 and h2, or on h1 alone. */
    async serve(vm, sizeBytes, replicas) {
      const disks = [{ sizeBytes, ...(replicas === 1 && { policy: 'single' }) }];
      const hosts = replicas === 1 ? ['h1'] : names;
      await client.createVm({ name: vm, memoryBytes: 96 * 2 ** 20, disks, hosts });
      const socket = at(`${vm}.sock`);
      await new Promise((onServing, reject) => {
        const options = { signal: new AbortController().signal, onServing };
        client
          .serveDisk({ vm, disk: 'disk0' }, { socket, readOnly: false }, options)
          .then((ended) => reject(new Error(`${vm} is not served: ${ended?.message}`)), reject);
      });
      return socket;
    },
    /** A disk that has lost a replica is faster, so its figures would be wrong. */
    async assertInSync() {
      const objects = await client.objects({});
      const isBehind = ({ components }) => components.some(({ state }) => state !== 'active');
      if (objects.some(isBehind)) throw new Error('a replica has fallen out of sync');
    },
    /** The longest delay of a heartbeat that arrived in one of the periods, given in Unix milliseconds. */
    latestHeartbeatMs(periods) {
      let latestMs = 0;
      for (const name of names) {
        const before = new Map();
        for (const line of readFileSync(at(name, 'heartbeats.txt'), 'utf8').trim().split('\n')) {
          const [time, sender] = line.split(' ');
          const atMs = Number(time);
          if (periods.some(([fromMs, toMs]) => fromMs <= atMs && atMs <= toMs)) {
            latestMs = Math.max(
              latestMs,
              atMs - (before.get(sender) ?? atMs) - heartbeatIntervalMs,
            );
          }
          before.set(sender, atMs);
        }
      }
      return latestMs;
    },
  };
}
