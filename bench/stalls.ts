// Sends the largest inputs of every route in the route table to a daemon that knows 10,000 VMs, and reports the longest
// stall of its control thread: the thread's CPU time between two turns of its event loop.
//
//   make bench-stalls ARGS="[--only PATTERN] [--all] [--profile FILE]"

import { once } from 'node:events';
import type { RequestOptions } from 'node:https';
import { type AddressInfo, createServer } from 'node:net';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type Route, routeList } from '../src/api/routes/route-list.ts';
import { makeFolder } from './harness/processes.ts';
import { heading, row } from './harness/report.ts';
import { sendRequest } from './harness/requests.ts';
import { startCluster } from './stalls/cluster.ts';
import { bodyLimitOf, type Input, Inputs } from './stalls/inputs.ts';
import { ownBodies, samplesOf } from './stalls/samples.ts';

const { values } = parseArgs({
  options: { only: { type: 'string' }, all: { type: 'boolean' }, profile: { type: 'string' } },
});
const goalMs = 100;
/** A stream, or a request that waits for a guest, is given up after so long without work. */
const patienceMs = 1000;
const pollMs = 40;

/** What would make the cluster refuse other requests comes after those. */
const order = [
  /^GET /,
  /^(POST|PUT|PATCH) (?!.*(shutdown|maintenance|drain|disarm|encryption|remote-access|second-factor|session|\/ca\/|rotate|projects\/|prune|backup-jobs))/,
  /backup-jobs/,
  /^DELETE (?!\/v1\/(vms\/:vm$|session|browser-session|projects|hosts\/:host$))/,
  /^DELETE \/v1\/vms/,
  /^(?!.*(shutdown|remote-access))/,
  /./,
];
const rankOf = ({ key }: Route) => order.findIndex((pattern) => pattern.test(key));

function send(route: Route, input: Input, caller: RequestOptions) {
  const request = sendRequest(route, input, caller);
  const state = { status: 'no reply', isOver: false, giveUp: () => request.destroy() };
  request.on('response', (reply) => {
    state.status = String(reply.statusCode);
    if (values.all && Number(reply.statusCode) >= 400)
      reply.once('data', (text) => (state.status += ` ${String(text).slice(0, 130)}`));
    reply.on('error', () => {}).resume();
  });
  request.on('error', () => {}).on('close', () => (state.isOver = true));
  return state;
}

/** Measures until the reply has ended and the thread has come to rest, so that work in the background counts. */
async function stallOf(sent: ReturnType<typeof send>): Promise<number> {
  let [longestMs, restedMs] = [0, 0];
  let before = await ask('measure');
  while (restedMs < (sent.isOver ? pollMs : patienceMs)) {
    await delay(pollMs);
    const now = await ask('measure');
    longestMs = Math.max(longestMs, before.longestMs, now.longestMs);
    restedMs = now.totalMs - before.totalMs > pollMs / 4 ? 0 : restedMs + pollMs;
    before = now;
  }
  sent.giveUp();
  return longestMs;
}

/** One validator refuses the bodies of all routes, so only their limits differ. */
const triedLimits = new Set<number>();
function invalidOnce(route: Route): Input[] {
  if (route.body === undefined || triedLimits.has(bodyLimitOf(route))) return [];
  triedLimits.add(bodyLimitOf(route));
  return [inputs.invalid(route)];
}

async function measure(route: Route) {
  const results = [];
  for (const caller of route.members ? (['member', 'admin'] as const) : (['admin'] as const)) {
    const derived = inputs.of(route);
    const own = Object.entries(ownBodies[route.key] ?? {}).map(([what, body]) => ({
      ...(derived[0] as Input),
      what,
      body: body(),
    }));
    for (const input of [...own, ...derived, ...invalidOnce(route)]) {
      await ask('measure');
      const sent = send(route, input, callers[caller]);
      const ms = Math.round(await stallOf(sent));
      results.push({ ms, cells: [route.key, input.what, caller, sent.status, String(ms)] });
      if (values.all) console.error(results.at(-1)?.cells.join(' | '));
    }
  }
  return results.reduce((worst, one) => (one.ms > worst.ms ? one : worst));
}

const folder = makeFolder();
const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
await once(server, 'listening');
const { ask, callers, backup } = await startCluster(folder('h1'));
const inputs = new Inputs(samplesOf(folder(), (server.address() as AddressInfo).port, backup));

await delay(5000); // the daemon digests the new VMs
await ask('measure');
await delay(10_000);
const idleMs = Math.round((await ask('measure')).longestMs);
if (values.profile) await ask('startProfile');
const routes = routeList.filter(({ key }) => new RegExp(values.only ?? '').test(key));
const worst = [];
for (const route of routes.sort((a, b) => rankOf(a) - rankOf(b))) worst.push(await measure(route));
if (values.profile) await ask('saveProfile', resolve(values.profile));

worst.sort((a, b) => b.ms - a.ms);
const missed = worst.filter(({ ms }) => ms >= goalMs).length;
heading('route', 'input', 'caller', 'status', 'longest stall, ms');
for (const { cells } of worst.slice(0, Math.max(missed, 10))) row(...cells);
console.log(`\n${missed} of ${worst.length} routes stall for ${goalMs} ms or more.`);
console.log(`Without requests, the longest stall in 10 s was ${idleMs} ms.`);
process.exit(0);
