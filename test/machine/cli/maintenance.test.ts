// The commands for maintenance and shutdown.

import { expect, it } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import { served } from './served-cluster.ts';

it('`maintenance on` waits while VMs move, and fails for one that cannot', async () => {
  const { manager, run, runVm, crash } = await served();
  await runVm('web', 'host-1', { memoryBytes: 2 ** 29 });
  await runVm('db', 'host-1', { affinity: { hosts: [hostId('host-1')], required: true } });
  expect(await run('host maintenance on host-1')).toEqual({
    status: 1,
    err: expect.stringMatching(/^emptying host-1: 2 VMs left, web to host-2/m),
    out: expect.stringMatching(/still runs 1 VM.*db +blocked +.*affinity/s),
  });
  await crash('host-3');
  const background = 'host maintenance on host-2 --no-wait --evacuate-data';
  expect((await run(background)).status).toBe(1);
  expect(await run(`${background} --force`)).toMatchObject({
    status: 0,
    err: expect.stringMatching(/^Warning: VM web cannot leave host-2: .*\n$/),
  });
  expect(await manager.maintenance.status('host-2')).toMatchObject({
    on: true,
    evacuateData: true,
  });
});

it('`ok-to-stop` answers by its exit status and as JSON', async () => {
  const { run, addVm } = await served();
  const yes = await run('host ok-to-stop host-1 host-2 -o json');
  expect(yes.status).toBe(0);
  expect(JSON.parse(yes.out)).toMatchObject({ ok: true, hosts: ['host-1', 'host-2'] });
  await addVm('web', { policy: 'single', hosts: [hostId('host-1')] });
  expect(await run('host ok-to-stop host-1')).toMatchObject({
    status: 1,
    out: expect.stringMatching(/^host-1 must not stop:\n {2}.*web/),
  });
});

it('`cluster shutdown` keeps its time limit, and fails while a guest runs', async () => {
  const { cluster, run, runVm, crash } = await served();
  await runVm('web', 'host-2');
  await crash('host-3');
  cluster.machine('host-2').host!.settings.get = () => null; // it never learns of the order
  const beganMs = cluster.now();
  expect(await run('cluster shutdown --timeout 10s')).toMatchObject({
    status: 1,
    out: expect.stringMatching(/Not confirmed by host-2, host-3.*web +host-2/s),
  });
  expect(cluster.now() - beganMs).toBeLessThan(60_000);
  expect(await run('cluster shutdown --timeout 0s')).toMatchObject({ status: 2 });
});

it('`host shutdown` says when the host can be powered off', async () => {
  const { status, out } = await (await served()).run('host shutdown');
  expect([status, out]).toEqual([0, 'host-1 can be powered off.\n']);
});
