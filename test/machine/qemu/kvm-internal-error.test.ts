// After an error of KVM QEMU stops the guest for good: it lives on, answers, and says no more than that it has stopped.

import { expect, test } from 'vitest';
import { events, launchOf, typed } from '../../support/guests.ts';
import { driverOf, monitor } from '../../support/stand-in.ts';
import { tempFolder, until } from './support.ts';

/** It runs for a second. */
const program = monitor(
  `reply(execute === 'query-status' ? { status: kept.status ?? 'running' } : {});`,
  `setTimeout(() => {
    kept.status = 'internal-error';
    say({ event: 'STOP' });
  }, 1000);`,
);

test('a guest that KVM can not run any more has crashed', async () => {
  const driver = await driverOf(program, { runDir: tempFolder() });
  const guest = await driver.start(launchOf(null));
  const seen = events(guest);
  await until(() => typed(seen, 'panicked'));
  expect(typed(seen, 'panicked')).toBeDefined();
  await guest.kill();
});
