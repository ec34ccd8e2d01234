// The demo's progress output: one line per step, then a timeline that counts from the failure. With --json it goes to
// standard error, because standard output carries the result.

import type { EventReply } from '../../schema/cluster/cluster.ts';
import type { Io } from '../shell/io.ts';

export interface Reporter {
  /** Reports a step of the preparation or of the end. */
  say(text: string): void;
  /** Reports the failure; from now on times count from `killedAt` (ms since 1970). */
  failed(killedAt: number, text: string): void;
  /** Reports a moment of the timeline. */
  moment(at: number, what: string, text: string): void;
  /** Reports the moment that ends the timeline. */
  lastMoment(at: number, what: string, text: string): void;
  /** Reports a host's event, if it belongs to the timeline. */
  event(event: EventReply): void;
}

const moments: Readonly<Record<string, string>> = {
  'master.elected': 'new master',
  'failover.detected': 'detected',
  'failover.waiting': 'waits',
  'failover.lockFree': 'lock free',
  'failover.accessible': 'accessible',
  'failover.placed': 'placed',
  'failover.started': 'started',
  'failover.failed': 'attempt failed',
};

export function createReporter(io: Io, json: boolean): Reporter {
  const write = (text: string): void => (json ? io.err(text) : io.out(text));
  let killedAt: number | null = null;

  const moment = (at: number, what: string, text: string): void => {
    if (killedAt === null) return;
    const seconds = ((at - killedAt) / 1000).toFixed(2).padStart(7);
    write(`${seconds} s  ${io.style('bold', what.padEnd(18))}  ${text}\n`);
  };
  return {
    say: (text) => write(`${text}\n`),
    failed(at, text) {
      killedAt = at;
      write('\n');
      moment(at, 'failure', text);
    },
    moment,
    lastMoment(at, what, text) {
      moment(at, what, text);
      killedAt = null;
    },
    event(event) {
      const what = moments[event.type];
      if (what === undefined || killedAt === null || event.at < killedAt) return;
      moment(event.at, what, event.text);
    },
  };
}
