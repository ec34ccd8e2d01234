// Measures how much the API's clients delay heartbeats: first without clients, then with idle event streams and a steady
// rate of requests over HTTPS, all on the master. It runs three real daemons in the lab, and judges nothing.
//
// Usage: make bench-api ARGS="[--streams 1000] [--rate 200] [--seconds 20]"
//        make bench-api ARGS="command [--repetitions 15]"      the time of a command instead

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { readConfig } from '../src/daemon/config.ts';
import type { LabCluster } from '../src/lab/cluster.ts';
import type { LabHost } from '../src/lab/host.ts';
import { inHost } from '../src/lab/infra/namespaces.ts';
import { run } from '../src/lab/program.ts';
import { benchCommand } from './api/command.ts';
import type { ClientOptions } from './api/load.ts';
import { heartbeatIntervalMs, heartbeatsIn, recordHeartbeats } from './harness/heartbeats.ts';
import { holdfast, inLab } from './harness/lab.ts';
import { runParts } from './harness/report.ts';
import { percentile } from './harness/statistics.ts';

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    repetitions: { type: 'string', default: '15' },
    streams: { type: 'string', default: '1000' },
    rate: { type: 'string', default: '200' },
    seconds: { type: 'string', default: '20' },
  },
});
const streams = Number(values.streams);
const rate = Number(values.rate);
const seconds = Number(values.seconds);
/** Below the limits for one user and for one address. */
const streamsPerUser = 125;

async function clientOptions({ client, name, configFile }: LabHost): Promise<ClientOptions> {
  const tokenOfNewUser = async (user: string) => {
    await client.call('POST /v1/users', {
      body: { name: user, role: 'viewer', password: crypto.randomUUID() },
    });
    return (await client.call('POST /v1/tokens', { body: { name: 'bench', user } })).token;
  };
  await client.call('PUT /v1/cluster/remote-access', { body: { enabled: true } });
  const streamTokens: string[] = [];
  while (streamTokens.length * streamsPerUser < streams) {
    streamTokens.push(await tokenOfNewUser(`streams-${streamTokens.length}`));
  }
  const { ha, tls } = await readConfig(configFile);
  return {
    address: ha.address.replace(/:.*/, ''),
    servername: name,
    ca: readFileSync(tls.ca, 'utf8'),
    streamTokens,
    requestToken: await tokenOfNewUser('requests'),
    streams,
    rate,
    seconds,
  };
}

function summary(samplesMs: number[]) {
  if (samplesMs.length === 0) return 'none';
  const at = (share: number) => Math.round(Math.max(0, percentile(samplesMs, share)));
  return `median ${at(0.5)} ms, p99 ${at(0.99)} ms, worst ${at(1)} ms, of ${samplesMs.length}`;
}

async function measure(cluster: LabCluster) {
  for (const [index, { name }] of cluster.hosts.entries()) {
    await holdfast(cluster, 'vm', 'create', `v${index + 1}`, '--memory=16MiB', '--disk=4MiB');
    await holdfast(cluster, 'vm', 'start', `v${index + 1}`, '--on', name);
  }
  const master = cluster.host((await cluster.client.cluster()).master ?? '');
  const input = JSON.stringify(await clientOptions(master));
  await sleep(2000);
  const idleAt = Date.now();
  await sleep(seconds * 1000);
  const clients = [process.execPath, join(import.meta.dirname, 'api/load.ts')];
  const { openingAt, loadedAt, endedAt, latenciesMs, stillOpen } = JSON.parse(
    await run([...inHost(cluster.lab.id, master.name), ...clients], input),
  );
  await sleep(2 * heartbeatIntervalMs);
  const all = cluster.hosts.flatMap(({ folder }) => heartbeatsIn(folder));
  // A heartbeat counts for each phase that its wait overlaps.
  const late = (from: number, to: number) =>
    summary(all.filter((it) => it.at > from && it.at - it.lateMs < to).map((it) => it.lateMs));
  console.log(`Delay of heartbeats (goal: at most 100 ms under load)
  no clients: ${late(idleAt, idleAt + seconds * 1000)}
  while the streams open, for ${loadedAt - openingAt} ms: ${late(openingAt, loadedAt)}
  ${streams} streams and ${rate} requests a second: ${late(loadedAt, endedAt)}
Requests: ${summary(latenciesMs)}; ${rate * seconds - latenciesMs.length} failed
Streams open at the end: ${stillOpen}`);
}

async function heartbeats() {
  process.env['NODE_OPTIONS'] = recordHeartbeats;
  await inLab({ cluster: 'guest: process' }, measure);
}

const command = () => benchCommand(Number(values.repetitions));
await runParts({ heartbeats, command }, positionals, ['heartbeats']);
