// A guest puts itself to sleep (ACPI S3), as desktops do when nobody uses them.

import { expect, test } from 'vitest';
import { events, launchOf, typed } from '../../support/guests.ts';
import { driverOf, monitor } from '../../support/stand-in.ts';
import { tempFolder, until } from './support.ts';

/** It says that it was woken by a reset, which is what the driver tells of. */
const program = monitor(
  `reply(execute === 'query-status' ? { status: kept.status ?? 'running' } : {});
  if (execute === 'system_wakeup') say({ event: 'RESET' });`,
  `setTimeout(() => {
    kept.status = 'suspended';
    say({ event: 'SUSPEND' });
  }, 500);`,
);

test('a guest that sleeps is woken', async () => {
  const driver = await driverOf(program, { runDir: tempFolder() });
  const guest = await driver.start(launchOf(null));
  const seen = events(guest);
  await until(() => typed(seen, 'reset'));
  expect(typed(seen, 'reset')).toBeDefined();
  await guest.kill();
});
