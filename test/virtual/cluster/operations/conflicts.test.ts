// The runner does what the table of conflicts says.

import { expect, it } from 'vitest';
import {
  type OperationKind,
  operationOutcome,
  operationRules,
  requestOutcome,
} from '../../../../src/model/operations/conflicts.ts';
import { isLongRun } from '../../../support/effort.ts';
import { busyWeb } from './busy-web.ts';

const textOf = (kind: OperationKind) => `${operationRules[kind].busy} (task ${kind})`;

it.each(['running', 'off'])(
  'resolves every pair of operations on a VM that is %s',
  async (power) => {
    const { cluster, begin, operations, vm } = await busyWeb();
    if (power === 'off') await cluster.wait(cluster.at(1).stopVm('web', { force: true }));
    const kinds = (Object.keys(operationRules) as OperationKind[]).filter((kind) =>
      [power, 'any'].includes(operationRules[kind].power),
    );
    const until = (condition: () => boolean) => cluster.until(condition, 5000, 20);
    for (const [row, active] of kinds.entries()) {
      // A third of the pairs, in which each kind is both active and wanted.
      const sample = kinds.filter((_, column) => (row + column) % 3 === 0);
      for (const wanted of isLongRun ? kinds : sample) {
        const first = begin(active);
        await until(() => first.state === 'running');
        const second = begin(wanted);
        const outcome = operationOutcome(wanted, 'user', active);
        await (outcome === 'cancel' ? until(() => second.state === 'running') : cluster.run(120));
        const expected = {
          wait: ['running', `waiting: ${textOf(active)}`],
          refuse: ['running', `conflict: ${textOf(active)}`],
          cancel: [`stopped: ${textOf(wanted)}`, 'running'],
        };
        expect([first.state, second.state], `${wanted} during ${active}`).toEqual(
          expected[outcome],
        );
        first.end();
        if (outcome === 'wait') await until(() => second.state === 'running');
        second.end();
        await until(() => operations.busyWith(vm) === null);
      }

      const request = power === 'off' ? 'start' : 'reboot';
      const first = begin(active);
      await until(() => first.state === 'running');
      let seen = 'wait';
      operations.makeWay(vm, request).then(
        () => (seen = 'cancel'),
        () => (seen = 'refuse'),
      );
      await cluster.run(500);
      expect(seen, `${request} during ${active}`).toBe(requestOutcome(request, active));
      first.end();
      await until(() => operations.busyWith(vm) === null);
      if (request === 'start') await cluster.run(10_000); // the VM is kept free for the start
    }
  },
);

it('serves those that wait by rank, and then by arrival', async () => {
  const { cluster, begin } = await busyWeb();
  const first = begin('clone');
  const scheduled = begin('backup', 'scheduled');
  const users = [begin('snapshot'), begin('diskAdd')];
  const order = [first, begin('migration', 'evacuation'), ...users, scheduled];
  for (const next of order) {
    await cluster.run(300);
    expect(order.filter(({ state }) => state === 'running')).toEqual([next]);
    next.end();
  }
});

it('cancels an operation while it waits, and names the step from which it cannot', async () => {
  const { cluster, begin } = await busyWeb();
  const [resize, snapshot] = [begin('diskResize'), begin('snapshot')];
  snapshot.control.cancel();
  await cluster.run(300);
  expect(snapshot.state).toBe('stopped: it was cancelled');
  resize.commit();
  expect(() => resize.control.cancel()).toThrow('the disk has begun to grow');
});

it('restarts a crashed guest although an operation on it never ends', async () => {
  const { cluster, begin, vm } = await busyWeb();
  await cluster.run(2000);
  const backup = begin('backup');
  await cluster.run(100);
  cluster.machine('host-1').guests.get(vm)?.panic();
  await cluster.until(() => cluster.boots('web') === 2, 15_000);
  expect(backup.state).toBe('running');
});

it('does not lock a VM that has left while the operation waited', async () => {
  const { cluster, begin, operations, vm } = await busyWeb();
  await cluster.wait(cluster.at(1).migrations.start('web', { to: 'host-2' }));
  await cluster.until(() => operations.busyWith(vm) !== null, 5000, 5);
  const backup = begin('backup');
  await cluster.untilOn('web', 'host-2');
  await cluster.run(2000);
  expect(backup.state).toBe('conflict: it has moved or stopped meanwhile');
});
