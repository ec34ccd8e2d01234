import { expect, it } from 'vitest';
import { SilentLog } from '../../test/support/silent-log.ts';
import { TestDisk, VirtualClock } from '../../test/support/virtual-ports.ts';
import { HoldfastError } from '../model/errors.ts';
import { Jobs } from '../ports/jobs.ts';
import { watchFailedStore } from './failed-store.ts';

it('a damaged store is recreated only after its directory has been emptied', async () => {
  const clock = new VirtualClock();
  const disk = new TestDisk(clock).attach();
  const restarts: string[] = [];
  for (const name of ['age', 'scrub', 'registers/superblock.a'])
    await clock.wait(disk.open(name, { create: true }).then((file) => file.close()));
  watchFailedStore({
    jobs: new Jobs({ clock, log: new SilentLog() }),
    disk,
    log: new SilentLog(),
    failure: () => new HoldfastError('store-damaged', 'it is too old'),
    restart: (reason) => restarts.push(reason),
  });
  await clock.run(60_000);
  expect(restarts).toEqual([]);
  await clock.wait(disk.remove('registers/superblock.a'));
  await clock.run(60_000);
  expect(restarts).toHaveLength(1);
});
