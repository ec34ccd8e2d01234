// Logs HA's probe points (see ports/probe.ts) at `log.level: debug`. Their number shows how much work HA did. The other
// probe points are too frequent to log.

import type { Log } from '../ports/log.ts';
import type { Probe } from '../ports/probe.ts';

export function probeLog(log: Log): Probe {
  return {
    reached(point) {
      if (point.at.startsWith('ha.') || point.at === 'protection.set') {
        log.debug(point.at, { point: point.at });
      }
    },
  };
}
