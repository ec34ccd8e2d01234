// Measures how much the API's clients delay heartbeats: first without clients, then with idle event streams and a steady
// rate of requests over HTTPS, all on the master. It runs three real daemons in the lab, and judges nothing.
//
// Usage: make bench-api ARGS="[--streams 1000] [--rate 200] [--seconds 20]"

import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { request } from 'node:http';
import { loadavg, tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs, promisify } from 'node:util';
import { parse } from 'yaml';

const { values } = parseArgs({
  options: {
    streams: { type: 'string', default: '1000' },
    rate: { type: 'string', default: '200' },
    seconds: { type: 'string', default: '20' },
  },
});
const [streams, rate, seconds] = [values.streams, values.rate, values.seconds].map(Number);
const hosts = ['h1', 'h2', 'h3'];
const heartbeatIntervalMs = 500;
/** Below the limits for one user and for one address. */
const streamsPerUser = 125;

async function holdfast(args, { input = '', env = {} } = {}) {
  const program = join(import.meta.dirname, '../bin/holdfast');
  const running = promisify(execFile)(program, args, { env: { ...process.env, ...env } });
  running.child.stdin.end(input);
  return (await running).stdout;
}

/** Resolves with the lab's folder. */
async function labUp() {
  const folder = mkdtempSync(join(tmpdir(), 'hf-bench-api-'));
  const file = join(folder, 'scenario.yaml');
  const vms = hosts.map((on, at) => ({ name: `v${at + 1}`, on, memoryMiB: 16, disks: ['4MiB'] }));
  const cluster = { hosts: hosts.length, guest: 'process' };
  writeFileSync(file, JSON.stringify({ name: 'API load', duration: '10s', cluster, vms }));
  try {
    const preload = JSON.stringify(join(import.meta.dirname, 'api/heartbeats.cjs'));
    const out = await holdfast(['lab', 'up', file], { env: { NODE_OPTIONS: `-r ${preload}` } });
    return dirname(/--context (\S+)/.exec(out)[1]);
  } finally {
    rmSync(folder, { recursive: true });
  }
}

async function call(method, path, body) {
  const socketPath = join(lab, 'h1/run/api.sock');
  const headers = body && { 'content-type': 'application/json' };
  const response = await new Promise((resolve, reject) => {
    request({ socketPath, method, path, headers }, resolve)
      .on('error', reject)
      .end(JSON.stringify(body));
  });
  const reply = await json(response);
  if (response.statusCode >= 400) throw new Error(`${method} ${path}: ${reply.message}`);
  return reply;
}

async function tokenOfNewUser(name) {
  await call('POST', '/v1/users', { name, role: 'viewer', password: crypto.randomUUID() });
  return (await call('POST', '/v1/tokens', { name: 'bench', user: name })).token;
}

async function clientOptions(host) {
  await call('PUT', '/v1/cluster/remote-access', { enabled: true });
  const streamTokens = [];
  while (streamTokens.length * streamsPerUser < streams) {
    streamTokens.push(await tokenOfNewUser(`streams-${streamTokens.length}`));
  }
  const read = (name) => readFileSync(join(lab, host, name), 'utf8');
  const { ha, tls } = parse(read('config.yaml'));
  return {
    address: ha.address.split(':')[0],
    servername: host,
    ca: read(tls.ca),
    streamTokens,
    requestToken: await tokenOfNewUser('requests'),
    streams,
    rate,
    seconds,
  };
}

/** For each heartbeat of each pair of hosts: when it arrived, and how much later than an interval after the last. */
function heartbeats() {
  return hosts.flatMap((host) => {
    const lines = readFileSync(join(lab, host, 'heartbeats.txt'), 'utf8').split('\n');
    const lastAt = new Map();
    return lines.slice(0, -1).flatMap((line) => {
      const [time, sender] = line.split(' ');
      const [at, before] = [Number(time), lastAt.get(sender)];
      lastAt.set(sender, at);
      return before === undefined ? [] : { at, lateMs: at - before - heartbeatIntervalMs };
    });
  });
}

function summary(samplesMs) {
  if (samplesMs.length === 0) return 'none';
  const sorted = samplesMs.toSorted((a, b) => a - b);
  const at = (share) => Math.round(Math.max(0, sorted[Math.ceil(share * sorted.length) - 1]));
  return `median ${at(0.5)} ms, p99 ${at(0.99)} ms, worst ${at(1)} ms, of ${sorted.length}`;
}

async function measure() {
  const { master } = await call('GET', '/v1/cluster');
  const input = JSON.stringify(await clientOptions(master));
  await sleep(2000);
  const idleAt = Date.now();
  await sleep(seconds * 1000);
  const clients = [process.execPath, join(import.meta.dirname, 'api/load.mjs')];
  const { openingAt, loadedAt, endedAt, latenciesMs, stillOpen } = JSON.parse(
    await holdfast(['lab', 'exec', '--lab', labId, master, '--', ...clients], { input }),
  );
  await sleep(2 * heartbeatIntervalMs);
  const all = heartbeats();
  // A heartbeat counts for each phase that its wait overlaps.
  const late = (from, to) =>
    summary(all.filter((it) => it.at > from && it.at - it.lateMs < to).map((it) => it.lateMs));
  console.log(`Delay of heartbeats (goal: at most 100 ms under load)
  no clients: ${late(idleAt, idleAt + seconds * 1000)}
  while the streams open, for ${loadedAt - openingAt} ms: ${late(openingAt, loadedAt)}
  ${streams} streams and ${rate} requests a second: ${late(loadedAt, endedAt)}
Requests: ${summary(latenciesMs)}; ${rate * seconds - latenciesMs.length} failed
Streams open at the end: ${stillOpen}
Load average: ${loadBefore.toFixed(1)} before, ${loadavg()[0].toFixed(1)} after`);
}

const [loadBefore] = loadavg();
// Ctrl-C ends the child that is running, or else this wait, so that the lab is removed.
const interrupted = new Promise((resolve) => process.once('SIGINT', resolve));
const lab = await labUp();
const labId = lab.split('-').at(-1);
try {
  await Promise.race([measure(), interrupted.then(() => Promise.reject(new Error('Interrupted')))]);
} finally {
  await holdfast(['lab', 'down', labId]);
}
