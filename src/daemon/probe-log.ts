// Logs HA's probe points (see ports/probe.ts) at `log.level: debug`. Their number shows how much work HA did. The other
// probe points are too frequent to log, except for the steps of migrations. Those are also published on a diagnostics
// channel, through which `make test-migration` stops a daemon at a step.

import { channel } from 'node:diagnostics_channel';
import type { Log } from '../ports/log.ts';
import type { Probe } from '../ports/probe.ts';

const migrationSteps = channel('holdfast:migration');

export function probeLog(log: Log): Probe {
  return {
    reached(point) {
      if (point.at.startsWith('ha.') || point.at === 'protection.set') {
        log.debug(point.at, { point: point.at });
      } else if (point.at.startsWith('migration.')) {
        log.debug(point.at, { point: point.at });
        migrationSteps.publish(point);
      }
    },
  };
}
