// The clients of `make bench-api`. This runs in a host's network namespace, where it can use many loopback addresses.
// It takes its options as JSON on standard input, and prints its result as JSON.

import { once } from 'node:events';
import type { IncomingMessage } from 'node:http';
import { Agent, get, type RequestOptions } from 'node:https';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';

export interface ClientOptions {
  readonly address: string;
  readonly servername: string;
  readonly ca: string;
  readonly streamTokens: string[];
  readonly requestToken: string;
  readonly streams: number;
  readonly rate: number;
  readonly seconds: number;
}

const { address, servername, ca, streamTokens, requestToken, streams, rate, seconds } = (await json(
  process.stdin,
)) as ClientOptions;
const target = {
  host: address,
  port: 7443,
  servername,
  secureContext: createSecureContext({ ca }),
};
const paths = ['/v1/cluster', '/v1/vms', '/v1/hosts', '/v1/vms/v1', '/v1/objects'];
const streamPaths = ['/v1/events', '/v1/history/stream'];
const openedAtOnce = 10;

async function send(path: string | undefined, token: string | undefined, options: RequestOptions) {
  const headers = { authorization: `Bearer ${token}` };
  const [response] = await once(get({ ...target, ...options, path, headers }), 'response');
  if (response.statusCode !== 200) throw new Error(`${path}: status ${response.statusCode}`);
  return response.resume();
}

async function openStream(index: number) {
  const user = index % streamTokens.length;
  const path = streamPaths[Math.floor(index / streamTokens.length) % streamPaths.length];
  return send(path, streamTokens[user], { agent: false, localAddress: `127.0.1.${user + 1}` });
}

const openingAt = Date.now();
const open: IncomingMessage[] = [];
while (open.length < streams) {
  const length = Math.min(openedAtOnce, streams - open.length);
  const batch = Array.from({ length }, (_, index) => openStream(open.length + index));
  open.push(...(await Promise.all(batch)));
}

// An open loop: each request is due at its time, however long the earlier ones take, and its latency counts from then.
const agent = new Agent({ keepAlive: true, maxSockets: 64 });
const loadedAt = Date.now();
const firstMs = performance.now();
const requests = [];
for (let index = 0; index < rate * seconds; index += 1) {
  const dueMs = firstMs + (1000 * index) / rate;
  if (dueMs > performance.now()) await sleep(dueMs - performance.now());
  const latency = send(paths[index % paths.length], requestToken, { agent })
    .then((response) => once(response, 'end'))
    .then(() => performance.now() - dueMs);
  requests.push(latency.catch(() => null));
}
const latenciesMs = (await Promise.all(requests)).filter((ms) => ms !== null);
const result = { openingAt, loadedAt, endedAt: Date.now(), latenciesMs };
const stillOpen = open.filter(({ destroyed }) => !destroyed).length;
console.log(JSON.stringify({ ...result, stillOpen }));
for (const stream of open) stream.destroy();
agent.destroy();
