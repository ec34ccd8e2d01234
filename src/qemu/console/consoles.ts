// Connects to the console sockets and the serial log of guests in the run directory.

import type { Clock } from '../../ports/clock.ts';
import type { GuestConsoles } from '../../ports/consoles.ts';
import type { Log } from '../../ports/log.ts';

export function createGuestConsoles(_options: {
  readonly runDir: string;
  readonly clock: Clock;
  readonly log: Log;
}): GuestConsoles {
  return {};
}
