// Writes the points of HA (see ports/probe.ts) into the log of a real daemon, at `log.level: debug`. There are few of
// them, and their number says how much HA had to do. The other points are too many to be written down.

import type { Log } from '../ports/log.ts';
import type { Probe } from '../ports/probe.ts';

export function pointLog(log: Log): Probe {
  return {
    reached(point) {
      if (point.at.startsWith('ha.') || point.at === 'protection.set') {
        log.debug(point.at, { point: point.at });
      }
    },
  };
}
