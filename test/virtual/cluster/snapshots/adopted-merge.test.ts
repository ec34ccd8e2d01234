// A daemon dies while its commit of a merge is on the way, and the next one adopts the guest. The guest checks what it reads.

import { expect, it } from 'vitest';
import { MiB, webWithSnapshots } from './web-with-snapshots.ts';

it('an adopted guest loses no write, however far the commit of its merge has come', async () => {
  const web = await webWithSnapshots(true, { disks: [{ sizeBytes: MiB }] }, undefined, {
    writeIntervalMs: 20,
  });
  const { cluster, owner } = web;
  let isReady = false;
  cluster.world.observe({
    reached(_, { at }) {
      isReady ||= at === 'snapshot.mergeReady';
    },
  });
  for (let afterMs = 0; afterMs < 8; afterMs += 0.5) {
    await web.create('a');
    isReady = false;
    await cluster.wait(web.snapshots().remove('web', 'a', null));
    await cluster.until(() => isReady, 5000, 0.25);
    await cluster.run(afterMs);
    owner.killDaemon();
    await owner.boot();
    await cluster.until(() => web.listed().length === 0, 30_000, 100);
    await web.writes();
  }
  expect(cluster.boots('web')).toBe(1);
});
