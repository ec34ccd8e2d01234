// Another host's sweep, begun while the VM's lock was free, takes the new qcow2 layer of a snapshot. Writes to it wait forever.

import { expect, it, onTestFinished, vi } from 'vitest';
import { createHa } from '../../../../src/ha/ha.ts';
import type { VmId } from '../../../../src/model/ids.ts';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { Storage } from '../../../../src/storage/api/storage.ts';
import { VmExports } from '../../../../src/storage/export/vm-exports.ts';
import type { ClusterOptions } from '../../../support/cluster.ts';
import { webWithSnapshots } from './web-with-snapshots.ts';

/** Runs the steps of a sweep when the next spare object is open, and before anything is written to it. */
function sweepNextSpare({ spareDisks }: Storage, vm: VmId): void {
  const spy = vi.spyOn(VmExports.prototype, 'openSpare');
  onTestFinished(() => spy.mockRestore());
  spy.mockImplementation(async function (this: VmExports, ...request) {
    spy.mockRestore();
    const opened = await this.openSpare(...request);
    for (const spare of (await spareDisks.abandon(vm)).spares) {
      await spareDisks.removeObject(vm, spare);
      await spareDisks.forget(vm, spare.id);
    }
    return opened;
  });
}

it('gives up a snapshot whose new layer was swept, and lets the VM start', async () => {
  const stores = new Map<string, Storage>();
  const parts: ClusterOptions['parts'] = ({ name }) => ({
    createHa(context) {
      stores.set(name, context.storage as Storage);
      return createHa(context);
    },
  });
  const web = await webWithSnapshots(false, {}, undefined, { parts, forcesQcow2: true });
  const { cluster, other } = web;
  const components = web.components();
  sweepNextSpare(stores.get('host-2') as Storage, other().vm('web').id);

  const { id } = await cluster.wait(web.snapshots().create('web', { name: 'a' }, null));
  await cluster.run(5000);
  const task = await cluster.wait(other().tasks.get(id));
  expect(hasTaskEnded(task)).toBe(true);
  expect(task.error?.message).toContain('it was abandoned');

  await web.start();
  await cluster.until(() => web.listed().length === 0, 30_000, 200);
  await cluster.until(() => web.components() === components, 30_000, 200);
  await web.create('a');
  await web.writes();
});
