// Maps probe points and events to the counters of a run, and to the stages of a restart.

import type { EventType } from '../model/events.ts';
import type { CounterName } from './scenario.ts';

type Moment = 'detectedAtMs' | 'lockFreeAtMs' | 'accessibleAtMs' | 'placedAtMs';
export type Moments = Record<Moment, number | null>;

export const momentOf: Partial<Record<EventType, Moment>> = {
  'failover.detected': 'detectedAtMs',
  'failover.lockFree': 'lockFreeAtMs',
  'failover.accessible': 'accessibleAtMs',
  'failover.placed': 'placedAtMs',
};

export const noMoments: Moments = {
  detectedAtMs: null,
  lockFreeAtMs: null,
  accessibleAtMs: null,
  placedAtMs: null,
};

/** The counter of each point of the protocols. */
export const counterOf: Readonly<Record<string, CounterName>> = {
  'ha.restarting': 'restartAttempts',
  'ha.restartFailed': 'restartAttemptsFailed',
  'ha.elected': 'elections',
  'ha.metadataGet': 'metadataGets',
  'protection.set': 'metadataSets',
};

/** The counter of each event. */
export const counterOfEvent: Readonly<Record<string, CounterName>> = {
  'vm.migrated': 'migrations',
  'vm.migrationFailed': 'migrationsFailed',
};

export const noCounts = (): Record<CounterName, number> => ({
  restartAttempts: 0,
  restartAttemptsFailed: 0,
  metadataSets: 0,
  metadataSetsRefused: 0,
  metadataGets: 0,
  elections: 0,
  pauses: 0,
  resumes: 0,
  migrations: 0,
  migrationsFailed: 0,
});
