// What a daemon was waiting for when it ended, the next one waits for: that QEMU comes up, or ends.

import { setTimeout as sleep } from 'node:timers/promises';
import { expect, test } from 'vitest';
import type { Guest } from '../../../src/ports/guests.ts';
import { clock, events, farMs, launchOf, typed } from '../../support/guests.ts';
import { driverOf, monitor, quick, shell } from '../../support/stand-in.ts';
import { tempFolder, until } from '../qemu/support.ts';

/** `program` stands in for QEMU; it may take 3 s to come up, and 1 s to end. */
function host(program: Parameters<typeof driverOf>[0]) {
  const runDir = tempFolder();
  const open = (timers = quick) => driverOf(program, { runDir, clock: timers });
  return {
    open,
    async restarted(guest: Guest): Promise<Guest> {
      await guest.detach();
      const [found] = await (await open()).recover();
      if (found === undefined) throw new Error('its guest is not found');
      return found;
    },
  };
}

async function exitOf(guest: Guest, seen: ReturnType<typeof events>) {
  await until(() => typed(seen, 'exited'));
  const exited = typed(seen, 'exited');
  await guest.kill();
  return exited;
}

test('a guest that never came up does not count as running for ever', async () => {
  const { open, restarted } = host(shell('while :; do sleep 1; done'));
  const first = await (await open()).start(launchOf(null, { deadlineMs: clock.now() + 1000 }));
  expect(first.state).toBe('paused');
  const guest = await restarted(first);
  const seen = events(guest);
  await guest.resume(clock.now() + farMs);
  expect(await exitOf(guest, seen)).toMatchObject({ clean: false });
});

// As QEMU 7.2 may (test/machine/qemu/driver.test.ts).
test('a guest that has switched itself off, and hangs at its end, is off', async () => {
  const hangs = `if (kept.ends) return;
    reply({ status: 'running' });
    if (execute !== 'system_powerdown') return;
    kept.ends = true;
    say({ event: 'SHUTDOWN', data: { guest: true, reason: 'guest-shutdown' } });`;
  const { open, restarted } = host(monitor(hangs));
  const first = await (await open(clock)).start(launchOf(null, { boot: 'disk' }));
  events(first);
  await sleep(300);
  await first.powerDown();
  await sleep(200);
  const guest = await restarted(first);
  expect(await exitOf(guest, events(guest))).toMatchObject({ clean: true });
});
