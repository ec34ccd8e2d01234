import { expect, it } from 'vitest';
import { HoldfastError } from '../../../src/model/errors.ts';
import { GuestMigration } from '../../../src/qemu/migration/guest-migration.ts';
import { VirtualClock } from '../../support/virtual-ports.ts';

it('fails the start of a waiting guest whose QEMU never answers', async () => {
  const clock = new VirtualClock();
  let record = { migration: 'incoming' };
  const migration = new GuestMigration({
    vm: 'web',
    clock,
    isRunning: () => true,
    record: () => record,
    save: async (change) => {
      record = change;
    },
    qmp: () => {
      throw new HoldfastError('unreachable', 'the monitor is not connected');
    },
  });
  let outcome = 'pending';
  migration.begin().catch((error) => {
    outcome = error.code;
  });
  await clock.run(29_000);
  expect(outcome).toBe('pending');
  await clock.run(2000);
  expect(outcome).toBe('guest-failed');
});
