// `vm migrate` and `vm migrations`.

import { beforeEach, expect, it, vi } from 'vitest';
import { type Served, served } from './served-cluster.ts';

let host: Served;
beforeEach(async () => {
  host = await served();
  await host.runVm('web');
});

const slowly = 'vm migrate web --to host-2 --bandwidth 10MiB/s';

/** Runs `act` as soon as the command has begun its migration. */
function whenBegun(act: () => void): void {
  const { migrations } = host.manager;
  const start = migrations.start.bind(migrations);
  migrations.start = (...args) => start(...args).finally(act);
}

it('passes its options on, and shows the progress and the result', async () => {
  const { migrations } = host.manager;
  const start = vi.fn<typeof migrations.start>(migrations.start.bind(migrations));
  migrations.start = start;
  const line = 'vm migrate web --to host-3 --bandwidth 50MiB/s --no-auto-converge --move-replicas';
  const { status, out, err } = await host.run(line, { errIsTerminal: true });
  const limits = { bandwidthBytesPerSecond: 50 * 2 ** 20, autoConverge: false };
  expect(start.mock.calls[0]?.[1]).toEqual({ to: 'host-3', ...limits, moveReplicas: true });
  expect(err).toMatch(/web to host-3 \[#+\.+\] .* copying, \d+%, 50 ?MiB\/s/);
  expect(out).toMatch(/Migrated VM web from host-1 to host-3 in [\d.]+ s, paused for \d+ ms\./);
  expect([status, host.cluster.running('web')]).toEqual([0, ['host-3']]);
});

it('shows a migration in the list of VMs, the VM and the status', async () => {
  host.cluster.machine('host-1').guest('web').dirtyBytesPerSecond = 2 ** 30;
  await host.run(`${slowly} --no-wait`);
  await host.cluster.run(25_000);
  expect((await host.run('vm list')).out).toMatch(/migrating to host-2: copying, \d+%/);
  expect((await host.run('vm show web')).out).toMatch(
    /Migration +to host-2 \(user\): copying, \d+%.*guest slowed by \d+%/,
  );
  expect((await host.run('cluster status')).out).toMatch(
    /MIGRATING .*\nweb +host-1 +host-2 +user .* copying +\d+%/,
  );
});

it('fails with the reason, also in JSON', async () => {
  whenBegun(() => host.cluster.machine('host-2').killDaemon());
  const { status, out, err } = await host.run(`${slowly} -o json`);
  const [migration] = JSON.parse(out);
  expect(migration).toMatchObject({ name: 'web', phase: 'failed', error: expect.any(String) });
  expect(JSON.parse(err).error).toMatchObject({
    code: 'migration-failed',
    message: `VM web was not migrated to host-2: ${migration.error}`,
  });
  expect(status).toBe(1);
});

it('cancels the migration at Ctrl-C', async () => {
  const others = process.listeners('SIGINT');
  whenBegun(() => process.listeners('SIGINT').find((one) => !others.includes(one))?.('SIGINT'));
  const { status, err } = await host.run(slowly);
  expect(err).toContain('error: The migration of VM web to host-2 was cancelled.');
  expect([status, host.cluster.running('web')]).toEqual([1, ['host-1']]);
});

it('queues a migration without waiting, lists it and cancels it', async () => {
  const { run, json } = host;
  expect((await run(`${slowly} --no-wait`)).out).toContain('Queued the migration of VM web');
  expect((await run('vm migrations')).out).toMatch(/web +host-1 +host-2 +user .* copying/);
  expect((await run('vm migrate web --cancel --to host-2')).status).toBe(2);
  expect((await run('vm migrate web --bandwidth 5')).status).toBe(2);
  expect((await run('vm migrate web --cancel')).status).toBe(0);
  expect(await json('vm migrations')).toMatchObject([{ phase: 'cancelled' }]);
});

it("raises the downtime of a busy guest up to the cluster's limit, or its own", async () => {
  const { run, json, cluster } = host;
  expect((await run('cluster migration --max-downtime 1min')).status).toBe(2);
  await run('cluster migration --max-downtime 400ms --bandwidth 50MiB');
  cluster.machine('host-1').guest('web').dirtyBytesPerSecond = 2 ** 30;
  await json('vm migrate web --no-auto-converge --no-wait');
  await cluster.run(20_000);
  expect((await run('vm migrations')).out).toContain('may pause for 400 ms');
  await json('vm migrate web --cancel');
  await json('vm migrate web --no-auto-converge --max-downtime 5s --no-wait');
  await cluster.run(20_000);
  expect(await json('vm migrations')).toMatchObject([
    { phase: 'cancelled', maxDowntimeMs: 400 },
    { phase: 'completed', maxDowntimeMs: 5000, bandwidthBytesPerSecond: 50 * 2 ** 20 },
  ]);
  expect((await run('cluster migration --bandwidth none')).out).toMatch(/400ms\n.*no limit/);
});

it('estimates an evacuation from the measured rate, and warns if it will not fit', async () => {
  const { run, json } = host;
  await json('vm create big --memory 2GiB --disk 4MiB');
  await json('vm start big --on host-2');
  expect((await run('host maintenance status host-2')).out).toContain('at an assumed 110 MiB/s');
  await json('vm migrate big --to host-1');
  await host.cluster.run(1000);
  const { estimate } = await json('host maintenance status host-1');
  expect(estimate).toMatchObject({ isMeasured: true, fitsShutdown: true });
  // The simulated link has 10 Gbit/s.
  expect(estimate.bytesPerSecond / 1.25e9).toBeCloseTo(1, 0);
  expect((await run('host ok-to-stop host-1')).err).toBe('');

  await json('cluster migration --bandwidth 1MiB');
  const late = /takes about \d+ min .* at 2 MiB\/s\)\.\sA shutdown migrates for only/;
  expect((await run('host maintenance status host-1')).out).toMatch(late);
  expect((await run('host ok-to-stop host-1')).err).toMatch(late);
  expect((await run('host shutdown --timeout 2s')).err).toMatch(late);
});
