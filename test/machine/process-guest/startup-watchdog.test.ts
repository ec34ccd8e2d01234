// A virtual machine monitor that comes up and never answers. A lease lasts a few seconds, so the guard pauses such a guest
// long before its start has taken too long, and whoever has its lease resumes it.

import { expect, test } from 'vitest';
import { clock, events, farMs, launchOf, typed } from '../../support/guests.ts';
import { driverOf, quick, shell } from '../../support/stand-in.ts';
import { tempFolder, until } from '../qemu/support.ts';

test('a guest whose monitor never answers does not count as running for ever', async () => {
  const driver = await driverOf(shell('while :; do sleep 1; done'), {
    runDir: tempFolder(),
    clock: quick, // a start may take 3 s
  });
  const guest = await driver.start(
    launchOf(null, { boot: 'disk', deadlineMs: clock.now() + 1500 }),
  );
  expect(guest.state).toBe('paused');
  const seen = events(guest);
  await guest.resume(clock.now() + farMs);
  await until(() => typed(seen, 'exited'));
  expect(typed(seen, 'exited')).toMatchObject({ clean: false });
  await guest.kill();
});
