// `--select`, and the batch task behind it.

import { Readable } from 'node:stream';
import { expect, it, onTestFinished, vi } from 'vitest';
import { HoldfastError } from '../../../src/model/errors.ts';
import { hostId } from '../../../src/model/ids.ts';
import type { BatchStep } from '../../../src/schema/tasks.ts';
import { type Served, served } from './served-cluster.ts';

const statesOf = (steps: readonly BatchStep[]) =>
  steps.map(({ name, state }) => `${name} ${state}`).join(', ');

async function outcome({ run }: Served, line: string) {
  const { status, out, err } = await run(`${line} -o json`);
  return [status, out === '' ? err : statesOf(JSON.parse(out).steps)];
}

async function threeVms() {
  const host = await served();
  host.cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
  await host.addVm('app', { tags: ['prod'] });
  await host.addVm('db', { tags: ['prod'] });
  await host.addVm('test', { tags: ['test'] });
  return host;
}

/** Holds each stop until `release` is called. `stopped` has the names in the order of their requests. */
function heldStops({ manager }: Served) {
  const { promise, resolve: release } = Promise.withResolvers<void>();
  const [stopVm, stopped] = [manager.stopVm, [] as string[]];
  manager.stopVm = async (vm, how) => {
    stopped.push(manager.vm(vm).name);
    await promise;
    return stopVm(vm, how);
  };
  return { stopped, release };
}

it('runs each command for the selected VMs, and for no other', async () => {
  const host = await threeVms();
  const { manager, run, json } = host;
  const both = [0, 'app succeeded, db succeeded'];
  const select = '--select tag:prod';
  expect(await outcome(host, `vm start ${select} --on host-1 --wait`)).toEqual(both);
  expect(await outcome(host, `vm start ${select}`)).toEqual([0, 'app skipped, db skipped']);
  expect(await outcome(host, `vm set ${select} --add-tags gold`)).toEqual(both);
  expect(await outcome(host, `vm reboot ${select}`)).toEqual(both);
  expect(await outcome(host, `vm migrate ${select},host:host-1 --to host-2`)).toEqual(both);
  expect(await json('vm list --select tag:gold,host:host-2')).toHaveLength(2);
  expect(await outcome(host, `snapshot create ${select} --name before`)).toEqual(both);
  expect(await json('snapshot list')).toHaveLength(2);
  const { path } = host.cluster.world.kept;
  expect(await outcome(host, `backup create ${select} --to ${path}`)).toEqual(both);
  expect(await outcome(host, `vm stop ${select}`)).toEqual(both);
  const { task } = await json(`vm remove ${select}`);
  expect(manager.vms()).toMatchObject([{ name: 'test', power: 'off', spec: { tags: ['test'] } }]);
  expect((await run(`task show ${task}`)).out).toMatch(/db +succeeded +In the recycle bin/);
});

it('changes nothing for a dry run, or for a selection that is empty or mistyped', async () => {
  const { run, manager, send } = await threeVms();
  const dry = await run('vm remove --select tag:prod --dry-run');
  expect([dry.status, dry.out]).toEqual([0, expect.stringMatching(/app +selected\ndb +selected/)]);
  for (const select of ['', 'tag:', 'tag:prod,', 'prod', 'tags:prod', 'name:*'])
    expect((await run(['vm', 'remove', '--select', select])).status, select).toBe(2);
  for (const line of ['remove', 'remove db --dry-run', 'remove db --select tag:test', 'stop'])
    expect((await run(`vm ${line}`)).status, line).toBe(2);
  for (const line of ['remove --select host:h9', 'list --select project:bank'])
    expect((await run(`vm ${line}`)).status, line).toBe(1);
  expect((await run('vm remove --select tag:prd')).err).toContain('Did you mean tag:prod?');

  const refused = [
    {},
    { vms: [] },
    { select: '' },
    { select: 'tag:' },
    { select: 'tag:prd' },
    { vms: ['db', 'gone'] },
    { vms: ['db'], select: 'tag:prod' },
    { vms: ['db'], options: { prge: 'true' } },
    { vms: ['db', 'app'], action: 'set', options: { name: 'one' } },
  ];
  for (const body of refused) {
    const { status } = await send(
      'POST /v1/batches',
      JSON.stringify({ action: 'remove', ...body }),
    );
    expect([400, 404], JSON.stringify(body)).toContain(status);
  }
  expect(JSON.parse((await send('GET /v1/vms?select=tag:test')).body)).toHaveLength(1);
  expect((await send('GET /v1/vms?select=')).status).toBe(400);
  expect([manager.vms().length, (await manager.tasks.list()).tasks]).toEqual([3, []]);
});

it('goes on after a VM that its own request refuses, and then fails', async () => {
  const host = await threeVms();
  await host.run('vm set app --removal-lock yes');
  const { status, out } = await host.run('vm remove --select tag:prod --purge');
  expect(out).toMatch(/app +failed +VM app is locked.*\ndb +succeeded +Deleted for good/);
  expect([status, host.manager.vms().map(({ name }) => name)]).toEqual([1, ['app', 'test']]);
  const { tasks } = await host.json('task list --kind batch.remove');
  expect(tasks).toMatchObject([{ state: 'failed', title: 'Remove 2 VMs' }]);
  expect(tasks[0].steps).toBeUndefined();
});

it('removes what the confirmation showed, whatever matches by then', async () => {
  const host = await threeVms();
  await host.run('bin keep 0');
  async function* answer(text: string) {
    await host.manager.changeVm('test', { addTags: ['prod'] });
    yield `${text}\n`;
  }
  const stdin = vi.spyOn(process, 'stdin', 'get');
  onTestFinished(() => stdin.mockRestore());
  const remove = (text: string) => {
    stdin.mockReturnValue(Object.assign(Readable.from(answer(text)), { isTTY: true }) as never);
    return host.run('vm remove --select tag:prod', { errIsTerminal: true });
  };
  expect((await remove('y')).err).toMatch(/app.*\ndb.*\n\nRemove 2 VMs\? .*cannot be undone/);
  expect((await remove('n')).err).toContain('was not confirmed');
  expect(host.manager.vms().map(({ name }) => name)).toEqual(['test']);
});

it('keeps to the start order, and begins no step after a cancellation', async () => {
  const host = await threeVms();
  const { manager, run, json } = host;
  await run('vm set app --after db');
  await run('vm start --select tag:prod');
  const { tasks } = await json('task list --kind vm.start');
  expect(tasks.map(({ vmName }) => vmName).reverse()).toEqual(['db', 'app']);

  const { stopped, release } = heldStops(host);
  const stopping = outcome(host, 'vm stop --select tag:prod');
  await expect.poll(() => stopped).toEqual(['app']);
  const [{ id }] = (await json('task list --kind batch.stop')).tasks;
  await run(`task cancel ${id} --no-wait`);
  release();
  expect(await stopping).toEqual([1, 'app succeeded, db cancelled']);
  expect([(await manager.tasks.get(id)).state, stopped]).toEqual(['cancelled', ['app']]);
});

it('begins no step after its daemon has stopped, and reports what is unknown', async () => {
  const host = await threeVms();
  await host.run('vm set app --after db');
  await host.run('vm start --select tag:prod');
  const { stopped, release } = heldStops(host);
  const get = host.manager.tasks.get;
  host.manager.tasks.get = async (id) => {
    if (stopped.length === 0) return get(id);
    throw new HoldfastError('unknown-task', 'There is none');
  };
  const { status, out, err } = await host.run('vm stop --select tag:prod');
  expect([status, out]).toEqual([1, expect.stringMatching(/app +unknown\ndb +unknown/)]);
  expect(err).toContain('the daemon of host-1 has restarted');
  await host.server.close();
  release();
  const batch = async () =>
    (await host.manager.tasks.list()).tasks.find(({ kind }) => kind === 'batch.stop')?.state;
  await expect.poll(batch).toBe('cancelled');
  expect(stopped).toEqual(['app']);
});

it('moves a `together` group once', async () => {
  const host = await served();
  for (const name of ['a', 'b']) await host.runVm(name, 'host-1', { together: 'pair' });
  const result = await outcome(host, 'vm migrate --select host:host-1');
  expect(result).toEqual([0, 'a succeeded, b succeeded']);
  expect(await host.manager.migrations.list()).toHaveLength(2);
  expect(host.manager.vms().map((vm) => vm.host)).not.toContain(hostId('host-1'));
});

it('cancels the migration that it waits for', async () => {
  const host = await served();
  const { manager, run, json } = host;
  await host.runVm('web', 'host-1');
  const { promise: isHeld, resolve: hold } = Promise.withResolvers<void>();
  const { promise: isReleased, resolve: release } = Promise.withResolvers<void>();
  const { endOf } = manager.tasks;
  manager.tasks.endOf = async (task) => {
    hold();
    await isReleased;
    return endOf(task);
  };
  const migrating = outcome(host, 'vm migrate --select name:web --bandwidth 1MiB');
  await isHeld;
  const [{ id }] = (await json('task list --kind batch.migrate')).tasks;
  await run(`task cancel ${id} --no-wait`);
  release();
  expect([await migrating, manager.vm('web').host]).toEqual([[1, 'web cancelled'], 'host-1']);
});

it('fails for the VMs of a host that is down, and goes on with the others', async () => {
  const host = await served();
  await host.runVm('lost', 'host-3', { tags: ['prod'] });
  await host.runVm('web', 'host-1', { tags: ['prod'] });
  await host.run('ha disarm');
  await host.crash('host-3');
  const result = await outcome(host, 'vm reboot --select tag:prod');
  expect(result).toEqual([1, 'lost failed, web succeeded']);
});
