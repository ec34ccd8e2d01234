// What the driver gets from its host. A part names the ones that it uses with `Pick`.

import type { Clock } from '../ports/clock.ts';
import type { Log } from '../ports/log.ts';

export interface DriverEnvironment {
  /** This host's name, for messages. */
  readonly host: string;
  /** Holds one folder per guest. Its path must be short, because Unix sockets lie in those folders. */
  readonly runDir: string;
  /** The guard program. */
  readonly guardPath: string;
  /** `now()` must return CLOCK_BOOTTIME in ms and never run ahead of it: the guard compares deadlines with that
   * clock. */
  readonly clock: Clock;
  readonly log: Log;
  /** Where /sys, /proc, /dev and /etc are, for the host's devices and NUMA nodes. Default: `/`. */
  readonly systemRoot?: string;
}
