// A virtual machine monitor that answers late, once: what happened while no daemon listened is learned all the same.

import { expect, test } from 'vitest';
import type { GuestEvent } from '../../../src/ports/guests.ts';
import { events, launchOf, typed } from '../../support/guests.ts';
import { driverOf, monitor } from '../../support/stand-in.ts';
import { tempFolder, until } from './support.ts';

/** The first question for its state waits for six seconds. */
const program = monitor(`
  if (execute !== 'query-status') reply(execute === 'query-chardev' ? [] : {});
  else setTimeout(reply, kept.isAsked ? 0 : 6000, { status: 'guest-panicked' });
  kept.isAsked ||= execute === 'query-status';`);

test('that a guest has panicked is learned from a monitor that answers late', async () => {
  const driver = await driverOf(program, { runDir: tempFolder() });
  const guest = await driver.start(launchOf(null));
  const seen: GuestEvent[] = events(guest);
  await until(() => typed(seen, 'panicked'));
  expect(typed(seen, 'panicked')).toBeDefined();
  await guest.kill();
});
