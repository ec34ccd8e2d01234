// Replays the events of one VM into the phases of its life. Failures that its own host could not report come from the
// timeline's failovers, or else from the end of that host's coverage.

import type { EventType } from '../../../../model/events.ts';
import type { RestartCause } from '../../../../model/ha/restart.ts';
import type { HistoryEvent, MigrationDetails } from '../../../../model/monitoring/history.ts';
import { type OutageCause, outageCauses } from '../../../../model/monitoring/outage-causes.ts';
import { checkLimits } from '../../../../model/vm/service-checks.ts';
import type { TimelineEntryReply } from '../../../../schema/monitoring/history.ts';
import type { VmInfo } from '../../../services/vm/info.ts';
import { failoverEntries } from '../timeline/failovers.ts';
import type { Coverage } from './coverage.ts';

type State = 'absent' | 'unknown' | 'off' | 'up' | OutageCause;

/** It lasts until the next one begins. */
export interface Phase {
  readonly at: number;
  state: State;
  /** Of the guest; null if there is none. */
  readonly host: string | null;
}

export type PresentVm = Pick<
  VmInfo,
  'id' | 'name' | 'power' | 'host' | 'service' | 'trouble' | 'grace'
>;

/** Reports of one moment by different hosts or timers are at most this far apart. */
const slackMs = 15_000;

const causeAfter: Partial<Record<EventType, OutageCause>> = {
  'vm.exited': 'guestFailure',
  'vm.panicked': 'guestFailure',
  'vm.hung': 'guestFailure',
  'vm.paused': 'paused',
  'vm.stuck': 'paused',
  'vm.rebooting': 'reboot',
  'vm.shutDown': 'shutdown',
};

const causeOfFinding: Partial<Record<RestartCause, OutageCause>> = {
  guestEnded: 'guestFailure',
  guestHung: 'guestFailure',
  serviceFailed: 'serviceFailure',
  cutOff: 'paused',
};

const stateAfter: Partial<Record<EventType, State>> = {
  'vm.created': 'off',
  'bin.restored': 'off',
  'vm.stopped': 'off',
  'vm.suspended': 'off',
  'vm.removed': 'absent',
};

const verdictTypes: readonly string[] = ['vm.serving', 'vm.serviceFailing', 'vm.serviceUnknown'];

export const phaseTypes: readonly string[] = [
  ...Object.keys({ ...causeAfter, ...stateAfter }),
  ...verdictTypes,
  ...'failover vm.started vm.ready vm.resumed vm.unstuck vm.reset vm.migrated vm.cutOff vm.reconnected'.split(
    ' ',
  ),
];

export const isOutage = (state: State): state is OutageCause => state in outageCauses;

/** `events` are oldest first. `present` is undefined for a VM that was removed. */
export function phasesOf(
  events: readonly HistoryEvent[],
  present: PresentVm | undefined,
  coverage: Coverage,
  now: number,
): Phase[] {
  const replay = new Replay(events, present, coverage);
  const isRunning = present?.power === 'running';
  const steps = [
    ...events.map((event) => ({ at: event.at, take: () => replay.event(event) })),
    ...failoverEntries(events, { now, isRunning, migration: null, observed: coverage }).map(
      (entry) => ({
        at: entry.startedAt,
        take: () => replay.failover(entry),
      }),
    ),
  ];
  for (const { take } of steps.sort((a, b) => a.at - b.at)) take();
  return replay.finish(now);
}

class Replay {
  readonly #events: readonly HistoryEvent[];
  readonly #present: PresentVm | undefined;
  readonly #coverage: Coverage;
  #last: Phase = { at: 0, state: 'unknown', host: null };
  readonly #phases = [this.#last];
  /** Where the guest runs, or last ran. */
  #host: string | null = null;
  /** When that host last reported on it. */
  #seenAt = 0;
  /** What its checks last said, which holds again after a pause or a hang. Null: it has none. */
  #verdict: State | null = null;
  #isBooting = false;
  /** When its host reported that the guest is cut off from a network; null if it is not. */
  #cutOffAt: number | null = null;

  constructor(events: readonly HistoryEvent[], present: PresentVm | undefined, coverage: Coverage) {
    this.#events = events;
    this.#present = present;
    this.#coverage = coverage;
  }

  event(event: HistoryEvent): void {
    const { type, at, host } = event;
    if (type.startsWith('failover.')) return;
    this.#expireCutOff(at);
    if (type === 'vm.started') return this.#started(event);
    if (type === 'vm.created' || type === 'bin.restored')
      this.#last.state = this.#isBlank ? 'absent' : this.#last.state;
    else if (type !== 'vm.removed')
      this.#assume(type === 'vm.serving' || type === 'vm.resumed' ? 'unknown' : 'up', host);
    const state = stateAfter[type];
    if (state !== undefined) {
      if (host !== this.#host) this.#vanished(at);
      this.#enter(at, state, null);
    } else if (host === this.#host) this.#ofGuest(event); // a former host reports on its stale guest
  }

  failover({ startedAt, from, parts, restart }: TimelineEntryReply): void {
    this.#assume('up', from);
    this.#expireCutOff(startedAt);
    const { at, state } = this.#last;
    const offAt = startedAt + (parts.find(({ name }) => name === 'hostsOff')?.offsetMs ?? Infinity);
    // Hosts do not lose their power at the same moment, so the last one may still report on its guest.
    if ((state === 'paused' || state === 'guestFailure') && offAt - at < slackMs)
      this.#last.state = 'hostFailure';
    if (this.#last.host === null || (from ?? this.#host) !== this.#host) return;
    // The note says that no host saw the failure.
    if (parts[0]?.note != null) return this.#vanished(startedAt);
    const finding = offAt < Infinity ? undefined : restart?.finding;
    this.#fail(startedAt, causeOfFinding[finding ?? 'unknown'] ?? 'hostFailure', null);
  }

  /** Where the present contradicts the last phase, events are missing. */
  finish(now: number): Phase[] {
    const { power = 'off', host = null, service, trouble } = this.#present ?? {};
    const isUp = power === 'running' && (service?.state ?? 'serving') === 'serving';
    this.#assume(isUp ? 'up' : power === 'off' ? 'off' : 'unknown', host);
    this.#expireCutOff(now);
    if (power === 'off' || trouble === 'down') this.#vanished(now);
    else if (power === 'running' && host !== this.#last.host && now - this.#last.at > slackMs) {
      this.#enter(this.#seenAt, 'unknown', null);
    }
    return this.#phases;
  }

  get #isBlank(): boolean {
    return this.#phases.length === 1;
  }

  /** The state before a VM's first event follows from that event, as far back as no other can have been trimmed. */
  #assume(state: State, host: string | null): void {
    if (!this.#isBlank) return;
    this.#host = host;
    this.#enter(
      Math.min(this.#coverage.trimmedUntil, this.#events[0]?.at ?? Infinity),
      state,
      host,
    );
  }

  #started(event: HistoryEvent): void {
    const { at, host, details } = event;
    this.#assume(details?.['restart'] == null ? 'off' : 'unknown', null);
    this.#vanished(at);
    this.#host = host;
    this.#seenAt = at;
    this.#cutOffAt = null;
    this.#isBooting = this.#awaitsChecks(event);
    if (!this.#isBooting) this.#verdict = null;
    this.#enter(at, this.#isBooting ? this.#last.state : 'up');
  }

  #ofGuest(event: HistoryEvent): void {
    const { type, at, details } = event;
    const cause = causeAfter[type];
    const { state, host } = this.#last;
    const runs = host !== null;
    this.#seenAt = at;
    if (details?.['drill'] === true) {
      // The host's last heartbeat came a moment before.
      if (state === 'hostFailure' && at - this.#last.at < slackMs) this.#last.state = 'drill';
      this.#enter(at, 'drill', null);
    } else if (cause !== undefined) {
      // A host that pauses its guest is alive: the others have only lost contact with it.
      if (cause === 'paused' && state === 'hostFailure' && at - this.#last.at < slackMs)
        this.#last.state = cause;
      const mayRecover = type === 'vm.hung' || type === 'vm.panicked';
      if (runs) this.#fail(at, cause, mayRecover ? host : null);
    } else if (
      type === 'vm.resumed' ||
      type === 'vm.unstuck' ||
      (type === 'vm.ready' && runs && state === 'guestFailure')
    ) {
      this.#enter(at, this.#isBooting ? state : (this.#verdict ?? 'up'));
    } else if (type === 'vm.migrated' && details !== undefined) {
      const { to, downtimeMs } = details as MigrationDetails;
      if (state === 'up') this.#enter(at - (downtimeMs ?? 0), 'migration');
      this.#host = to;
      this.#enter(at, runs ? state : (this.#verdict ?? 'up'));
      this.#reconnected(at);
    } else if (type === 'vm.cutOff') {
      this.#cutOffAt = at;
      if (state === 'up') this.#enter(at - Number(details?.['forMs'] ?? 0), 'up');
    } else if (type === 'vm.reconnected') {
      this.#reconnected(at);
    } else if (type === 'vm.reset' && runs && this.#awaitsChecks(event)) {
      this.#isBooting = true;
      this.#fail(at, 'reboot', host);
    } else if (verdictTypes.includes(type) && runs) this.#checked(event);
  }

  #checked({ type, at, details }: HistoryEvent): void {
    const wasBooting = this.#isBooting;
    this.#isBooting = false;
    if (type === 'vm.serviceFailing') {
      this.#verdict = 'serviceFailure';
      return this.#enter(wasBooting ? at : at - Number(details?.['forMs'] ?? 0), 'serviceFailure');
    }
    // A guest that reboots by itself causes no other event.
    if (details?.['afterBoot'] === true && this.#last.state === 'up') {
      this.#enter(at - Number(details['waitedMs'] ?? 0), 'reboot');
    }
    this.#verdict = type === 'vm.serving' ? 'up' : details?.['removed'] === true ? null : 'unknown';
    this.#enter(at, this.#verdict ?? 'up');
  }

  #reconnected(at: number): void {
    this.#cutOffAt = null;
    if (this.#last.state === 'networkFailure' && this.#last.host !== null)
      this.#enter(at, this.#verdict ?? 'up');
  }

  /** The next daemon of the host reports a fault that lasts, but not the end of one that it has never seen. */
  #expireCutOff(at: number): void {
    if (this.#cutOffAt === null) return;
    const since = this.#cutOffAt;
    const [own, next] = this.#coverage.of(this.#host).filter(({ to }) => to >= since);
    if (own !== undefined && next !== undefined && next.from <= at) this.#reconnected(own.to);
  }

  /** Whether the VM had checks at this boot, and so was not up before their verdict. */
  #awaitsChecks(boot: HistoryEvent): boolean {
    const next = this.#events
      .slice(this.#events.indexOf(boot) + 1)
      .find(({ type }) => type === 'vm.started' || verdictTypes.includes(type));
    if (next === undefined) return this.#present?.service?.state === 'starting';
    if (next.type === 'vm.serving') return next.details?.['afterBoot'] === true;
    const failingSince = next.at - Number(next.details?.['forMs'] ?? 0);
    if (next.type === 'vm.serviceFailing') return failingSince - boot.at < slackMs;
    return this.#verdict !== null && next.at - boot.at < checkLimits.graceMs.max;
  }

  /** The guest is gone at this time, and nobody has said since when. It went with one of its host's daemons. */
  #vanished(at: number): void {
    if (this.#last.host === null) return;
    const ends = this.#coverage.of(this.#host).filter(({ to }) => to >= this.#seenAt && to < at);
    if (ends.length !== 1) this.#enter(ends[0]?.to ?? this.#seenAt, 'unknown', null);
    this.#fail(ends.at(-1)?.to ?? at, 'hostFailure', null);
  }

  /** An unplanned outage keeps the cause that began it. */
  #fail(at: number, cause: OutageCause, host: string | null): void {
    const { state } = this.#last;
    this.#enter(at, isOutage(state) && !outageCauses[state].isPlanned ? state : cause, host);
  }

  #enter(at: number, wanted: State, host = this.#host): void {
    const isCutOff = this.#cutOffAt !== null && (wanted === 'up' || wanted === 'serviceFailure');
    const state = isCutOff ? 'networkFailure' : wanted;
    this.#last = { at: Math.max(at, this.#last.at), state, host };
    this.#phases.push(this.#last);
  }
}
