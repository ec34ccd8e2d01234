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
