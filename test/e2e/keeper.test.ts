// A QEMU guest outlives each fault of its host's daemon, with the default timings. Each daemon is restarted as by systemd. Only a
// long run has the faults that take long.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, beforeAll, expect, it, vi } from 'vitest';
import { inLongRun } from '../support/effort.ts';
import { RealCluster, stateOf, until } from './support/real-cluster.ts';

const hosts = ['host-1', 'host-2', 'host-3'];
const home = 'host-1';
/** Preloaded into the daemons, it stands in for a bug. */
const bug = `process.on('SIGUSR2', () => {
  const fillsHeap = require('node:fs').readFileSync(__dirname + '/bug', 'utf8') === 'heap';
  for (const kept = []; ; ) if (fillsHeap) kept.push(new Array(100_000).fill(0.5));
});`;

const bugFolder = mkdtempSync(join(tmpdir(), 'hf-bug-'));
const cluster = new RealCluster();
const forwarded = `${cluster.network}.100:8080`;
let vm: string;
let first: Report;

interface Report {
  readonly counter: number;
  readonly counterAtBoot: number;
  readonly intact: boolean;
  readonly boot: string;
}

/** Waits until the guest has flushed a number beyond this one. */
async function report(beyond: number): Promise<Report> {
  let last: Report | undefined;
  await until('the guest writes', async () => {
    last = await fetch(`http://${forwarded}/`, { signal: AbortSignal.timeout(5000) })
      .then((reply) => reply.json() as Promise<Report>)
      .catch(() => undefined);
    return last !== undefined && last.counter > beyond;
  });
  return last as Report;
}

const daemonOf = (host: string): number => cluster.daemons.get(host)?.pid as number;
const hasEnded = (pid: number): boolean => [null, 'Z'].includes(stateOf(pid));
const untilEnded = (pid: number) => until(`process ${pid} has ended`, () => hasEnded(pid));

/** Long enough for a takeover, were there no keeper. */
async function untilLeaseIsOver(): Promise<void> {
  await until('the guest is paused', () => stateOf(cluster.guestOf(home, vm) ?? 0) === 'T');
  await until('HA waits for the daemon', async () => {
    const why = await cluster.api('host-2').call('GET /v1/vms/:vm/why', { vm });
    return why.reason === 'daemon-silent';
  });
  await sleep(3000);
}

async function expectSameBoot(): Promise<void> {
  const { boot } = await report(cluster.reports(home, vm).wrote + 2);
  expect(boot).toBe(first.boot);
  expect(hosts.map((host) => cluster.reports(host, vm).boots)).toEqual([1, 0, 0]);
}

async function strike(kind: 'loop' | 'heap'): Promise<number> {
  const daemon = daemonOf(home);
  writeFileSync(join(bugFolder, 'bug'), kind);
  process.kill(daemon, 'SIGUSR2');
  await untilEnded(daemon);
  return daemon;
}

beforeAll(async () => {
  writeFileSync(join(bugFolder, 'bug.cjs'), bug);
  vi.stubEnv('NODE_OPTIONS', `--require ${bugFolder}/bug.cjs --max-old-space-size=300`);
  await cluster.start(3);
  const nic = `user,restrict=yes,forward=${forwarded}:80`;
  await cluster.ask(
    home,
    'vm',
    'create',
    'web',
    ...['--memory=96MiB', '--disk=64MiB', '--nic', nic],
  );
  await cluster.ask(home, 'vm', 'start', 'web', '--on', home);
  vm = (await cluster.api(home).vm('web')).id;
  first = await report(3);
});
afterAll(async () => {
  vi.unstubAllEnvs();
  await cluster.end();
  rmSync(bugFolder, { recursive: true });
});

it('starts another keeper when one dies', async () => {
  const keeper = cluster.keeperOf(home) as number;
  cluster.killKeeper(home);
  await untilEnded(keeper);
  await until('another keeper has the pulse', () => cluster.keeperConnections(home) === 6);
  await expectSameBoot();
});

it('keeps the guest through a kill of its daemon', async () => {
  const keeper = cluster.keeperOf(home);
  process.kill(daemonOf(home), 'SIGKILL');
  await untilLeaseIsOver();
  await cluster.boot(home);
  await expectSameBoot();
  expect(cluster.keeperOf(home)).toBe(keeper);
});

inLongRun('test/e2e/keeper.test.ts', () => {
  it('keeps the guest through a stall of 15 s', async () => {
    process.kill(daemonOf(home), 'SIGSTOP');
    await sleep(15_000);
    process.kill(daemonOf(home), 'SIGCONT');
    await expectSameBoot();
  });

  it('kills a daemon in an endless loop, and keeps the guest', async () => {
    const daemon = await strike('loop');
    const note = readFileSync(join(cluster.folder, home, 'data/run/hung'), 'utf8');
    expect(JSON.parse(note)).toEqual({ pid: daemon, silentMs: expect.any(Number) });
    await cluster.boot(home);
    await expectSameBoot();
  });

  it('keeps the guest through a full heap', async () => {
    await strike('heap');
    expect(readFileSync(cluster.log(home), 'utf8')).toContain('heap out of memory');
    await cluster.boot(home);
    await expectSameBoot();
  });

  it('keeps the guest through a kill of all daemons, of which its own returns last', async () => {
    const daemons = hosts.map(daemonOf);
    for (const pid of daemons) process.kill(pid, 'SIGKILL');
    await Promise.all(daemons.map(untilEnded));
    await Promise.all([cluster.boot('host-2'), cluster.boot('host-3')]);
    await untilLeaseIsOver();
    await cluster.boot(home);
    await expectSameBoot();
  });

  it('replaces a keeper that does not answer', async () => {
    const keeper = cluster.keeperOf(home) as number;
    process.kill(keeper, 'SIGSTOP');
    await until(
      'another keeper has the pulse',
      () => cluster.keeperConnections(home, keeper) === 6,
    );
    process.kill(keeper, 'SIGCONT');
    await untilEnded(keeper);
    await expectSameBoot();
  });
});

it('leaves no keeper behind a daemon without guests', async () => {
  const keeper = cluster.keeperOf('host-3') as number;
  const daemon = daemonOf('host-3');
  process.kill(daemon, 'SIGTERM');
  await Promise.all([untilEnded(keeper), untilEnded(daemon)]);
  expect(cluster.keeperOf('host-3')).toBeNull();
  await cluster.boot('host-3');
});

it('restarts the VM with every flushed write when its guest dies during the grace', async () => {
  await until('all replicas are in sync', async () => {
    const query = { problems: true };
    return (await cluster.api(home).call('GET /v1/objects', { query })).length === 0;
  });
  const keeper = cluster.keeperOf(home) as number;
  process.kill(daemonOf(home), 'SIGTERM');
  await untilLeaseIsOver();
  const flushed = cluster.reports(home, vm).wrote;
  process.kill(cluster.guestOf(home, vm) as number, 'SIGKILL');
  await untilEnded(keeper);
  const after = await report(flushed);
  expect(after.boot).not.toBe(first.boot);
  expect(after).toMatchObject({ intact: true });
  expect(after.counterAtBoot).toBeGreaterThanOrEqual(flushed);
});
