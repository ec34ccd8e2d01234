// The host dies, or its daemon restarts, at each step of each operation on a snapshot. Afterwards the operation is
// complete or undone, the VM runs on what its record names, and no object is orphaned.

import { expect, it } from 'vitest';
import { snapshotSteps } from '../../../../src/ports/probe.ts';
import { isLongRun } from '../../../support/effort.ts';
import { interrupter, webWithSnapshots } from './web-with-snapshots.ts';

const onlyForGuests: readonly string[] = ['held', 'switched'];

const cases = (['create', 'revert', 'remove'] as const).flatMap(
  (operation) =>
    [
      { operation, fault: 'crash', power: 'running' },
      { operation, fault: 'killDaemon', power: 'running' },
      { operation, fault: 'crash', power: 'off' },
    ] as const,
);

/** Each operation and each kind of fault once. */
const diagonal = cases.filter((_, index) => index % 4 === 0);

/** The kinds differ most in what a daemon leaves in a guest. */
const inGuest = cases.filter(
  ({ operation, fault }) => operation !== 'revert' && fault === 'killDaemon',
);

it.each([
  ...(isLongRun ? cases : [...diagonal, ...inGuest]).map((one) => ({ ...one, kind: 'overlay' })),
  ...(isLongRun ? cases : inGuest).map((one) => ({ ...one, kind: 'qcow2' })),
])(
  '$operation, $kind, VM $power: $fault at each step',
  async ({ operation, fault, power, kind }) => {
    const web = await webWithSnapshots(true, {}, undefined, { forcesQcow2: kind === 'qcow2' });
    const { cluster } = web;
    await web.create('a');
    const interrupt = interrupter(web, fault);

    for (const step of snapshotSteps[operation]) {
      if (power === 'off' && onlyForGuests.includes(step)) continue;
      await web.writes();
      if (operation !== 'create') await web.create('b');
      await web.writes();
      if (power === 'off') await web.stop();
      const boots = cluster.boots('web');
      const snapshots = web.snapshots();
      const begin = {
        create: () => snapshots.create('web', { name: 'b' }, null),
        revert: () => snapshots.revert('web', 'a', true, null),
        remove: () => snapshots.remove('web', 'b', null),
      };
      await interrupt(`snapshot.${step}`, begin[operation]);
      await cluster.until(() => web.listed().join() === 'a ready', 30_000, 200);
      for (const { id } of web.other().bin.list()) await cluster.wait(web.other().bin.purge(id));
      await cluster.until(() => web.components() === 8, 30_000, 200);
      expect([step, web.objects()]).toEqual([step, ['disk0', 'disk0+', 'disk1', 'disk1+']]);
      if (fault === 'killDaemon' && operation !== 'revert')
        expect(cluster.boots('web')).toBe(boots);
      if (power === 'off') await web.start();
    }
    // The snapshot that was there all along is intact.
    await web.writes();
    await web.revert('a');
    await web.writes();
  },
);
