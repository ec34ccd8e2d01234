// The timeline entries of the failures that HA has handled. Each step of a master begins the next part. Where the master
// died before it could report the end, the events of the VM's new host take its place.

import type { EventType } from '../../../../model/events.ts';
import { readRestartReason } from '../../../../model/ha/restart.ts';
import { type HostId, hostId } from '../../../../model/ids.ts';
import type { HistoryEvent, TimelinePartName } from '../../../../model/monitoring/history.ts';
import type { TimelineEntryReply } from '../../../../schema/monitoring/history.ts';
import { type Blackout, blackoutOf } from './blackouts.ts';
import {
  cancellationOf,
  endsOutage,
  type Failure,
  failuresIn,
  hasSeenFailure,
  isConfirmed,
  lastReport,
  outcomeOf,
  type Report,
} from './failures.ts';
import { type Mark, type Present, partsOf } from './parts.ts';

/** A guest's host reports that it has resumed at about the time that the master sees it. */
const resumeSlackMs = 5000;

const partAfter: Partial<Record<EventType, TimelinePartName>> = {
  'failover.lockFree': 'storage',
  'failover.accessible': 'placement',
  'failover.placed': 'start',
  'failover.failed': 'retry',
};

const partOfWait: Readonly<Record<string, TimelinePartName>> = {
  lock: 'lease',
  storage: 'storage',
  capacity: 'capacity',
  dependency: 'dependency',
  retry: 'retry',
  disarmed: 'disarmed',
};

const outcomeAfter: Partial<Record<EventType, TimelineEntryReply['outcome']>> = {
  'failover.started': 'restarted',
  'failover.abandoned': 'abandoned',
  'vm.started': 'restarted',
  'vm.resumed': 'resumed',
  'vm.stopped': 'stopped',
  'vm.removed': 'stopped',
};

export function failoverEntries(
  events: readonly HistoryEvent[],
  present: Present,
): TimelineEntryReply[] {
  const failures = failuresIn(events);
  return failures.flatMap((failure, index) => {
    const next = failures.slice(index + 1).find(({ reports }) => reports.some(isConfirmed));
    const untilAt = next?.first.detected.at ?? Number.POSITIVE_INFINITY;
    const later = events.filter(({ at }) => at >= failure.first.details.failedAt && at < untilAt);
    const restart = restartOf(failure, events, untilAt);
    const end = endOf(failure, later) ?? restart?.event;
    const isOngoing = end === undefined && next === undefined && !present.isRunning;
    if (!isOutage(failure, end, isOngoing)) return [];
    const cause = causeOf(failure, events);
    const blackout = present.observed ? blackoutOf(failure, events, present.observed) : null;
    const isStartKnown = cause !== undefined || blackout !== null || hasSeenFailure(failure.first);
    const marks = [...marksBefore(blackout, cause), ...marksOf(failure, isStartKnown)];
    const outcome = isOngoing ? 'ongoing' : ((end && outcomeAfter[end.type]) ?? 'unknown');
    const isRestarted = end !== undefined && outcome === 'restarted';
    const to = isRestarted ? targetOf(end) : null;
    const ready = isRestarted ? readyOf(lastReport(failure), to, later) : undefined;
    const serving = isRestarted ? servingOf(to, later) : undefined;
    const boot = isRestarted ? bootMarks(end, ready, serving) : [];
    marks.push(...boot);
    const span = partsOf(marks, isOngoing ? present.now : ((serving ?? ready ?? end)?.at ?? null));
    const bootMs = span.parts
      .filter(({ name }) => boot.some((mark) => mark.name === name))
      .reduce((sum, part) => sum + (part.durationMs ?? 0), 0);
    const telling = [end, cause].find(
      (it) => it?.type === 'failover.abandoned' || it?.type === 'vm.shutDown',
    );
    return {
      kind: 'outage' as const,
      outcome,
      ...span,
      downtimeMs: isRestarted && isStartKnown ? (span.durationMs ?? 0) - bootMs : null,
      from: blackout?.host ? hostId(blackout.host) : failure.first.details.from,
      to: outcome === 'resumed' ? (end?.host ?? null) : to,
      text: telling?.text ?? textOf(failure, blackout),
      restart: isRestarted ? (restart?.reason ?? null) : null,
    };
  });
}

function textOf({ first: { detected } }: Failure, blackout: Blackout | null): string {
  return blackout === null
    ? detected.text
    : `All hosts went down, and VM ${detected.vmName} with them`;
}

/** What happened before the time that the master takes for that of the failure. */
function marksBefore(blackout: Blackout | null, cause: HistoryEvent | undefined): Mark[] {
  if (blackout === null) return [];
  const name = cause?.type === 'vm.paused' ? 'paused' : 'down';
  const stopped: Mark[] = cause === undefined ? [] : [{ name, at: cause.at }];
  return [
    ...stopped,
    { name: 'hostsOff', at: blackout.from },
    { name: 'detection', at: blackout.to },
  ];
}

/** The event with which the VM's own host reported that the guest had stopped running. */
function causeOf({ first }: Failure, events: readonly HistoryEvent[]): HistoryEvent | undefined {
  const last = events.findLast(({ at, type }) => at <= first.detected.at && type.startsWith('vm.'));
  return ['vm.exited', 'vm.paused', 'vm.shutDown'].includes(last?.type ?? '') ? last : undefined;
}

function endOf(failure: Failure, later: readonly HistoryEvent[]): HistoryEvent | undefined {
  const last = lastReport(failure);
  return outcomeOf(last) ?? later.find((it) => endsOutage(it) && it.at >= last.detected.at);
}

/** False for the false alarm of a master that could not see the VM. */
function isOutage(failure: Failure, end: HistoryEvent | undefined, isOngoing: boolean): boolean {
  if (failure.reports.some(isConfirmed)) return true;
  const cancelledAt = cancellationOf(lastReport(failure))?.at;
  if (end === undefined) return isOngoing && cancelledAt === undefined;
  if (end.type !== 'vm.resumed' && end.type !== 'vm.started') return false;
  return cancelledAt === undefined || end.at <= cancelledAt + resumeSlackMs;
}

/** The start that a master ordered for this failure. Its reason has the master's time, whatever the target's clock
 * says. */
function restartOf({ first }: Failure, events: readonly HistoryEvent[], untilAt: number) {
  const starts = events.flatMap((event) => {
    const reason =
      event.type === 'vm.started' ? readRestartReason(event.details?.['restart']) : null;
    const isOurs = reason !== null && reason.at >= first.detected.at && reason.at < untilAt;
    return isOurs ? [{ event, reason }] : [];
  });
  return starts.at(-1);
}

function targetOf({ type, host, details }: HistoryEvent): HostId | null {
  const to = type === 'vm.started' ? host : details?.['to'];
  return typeof to === 'string' ? hostId(to) : null;
}

/** The first heartbeat of the restarted guest. */
function readyOf(last: Report, to: HostId | null, later: readonly HistoryEvent[]) {
  const reported = last.steps.find(({ type }) => type === 'failover.guestReady');
  if (reported !== undefined) return reported;
  const ofTarget = later.filter(({ host, type }) => host === to && type.startsWith('vm.'));
  const started = ofTarget.findIndex(({ type }) => type === 'vm.started');
  const following = started < 0 ? undefined : ofTarget[started + 1];
  return following?.type === 'vm.ready' ? following : undefined;
}

/** When the service checks of the restarted guest first passed. */
function servingOf(to: HostId | null, later: readonly HistoryEvent[]): HistoryEvent | undefined {
  const started = later.findIndex(({ host, type }) => host === to && type === 'vm.started');
  const next = later
    .slice(started + 1)
    .find(({ type }) => type === 'vm.serving' || type === 'vm.started');
  return started >= 0 && next?.details?.['afterBoot'] === true ? next : undefined;
}

function bootMarks(start: HistoryEvent, ready?: HistoryEvent, serving?: HistoryEvent): Mark[] {
  const booting: Mark = { name: 'guestReady', at: start.at };
  if (serving === undefined) return ready === undefined ? [] : [booting];
  if (ready === undefined || ready.at > serving.at) return [{ name: 'service', at: start.at }];
  return [booting, { name: 'service', at: ready.at }];
}

function marksOf({ first, reports }: Failure, isStartKnown: boolean): Mark[] {
  const note = isStartKnown ? {} : { note: 'No host saw the failure, so it may have been earlier' };
  const marks: Mark[] = [{ name: 'detection', at: first.details.failedAt, ...note }];
  for (const [index, { details, steps }] of reports.entries()) {
    const untilAt = reports[index + 1]?.detected.at ?? Number.POSITIVE_INFINITY;
    const { election, detectedAt } = details;
    // The election includes the new master's search for missing VMs.
    if (election !== null) marks.push({ name: 'election', at: election.beganAt });
    marks.push({ name: 'lease', at: detectedAt });
    for (const step of steps) if (step.at <= untilAt) marks.push(...markOf(step));
  }
  return marks;
}

function markOf({ type, at, text, details }: HistoryEvent): Mark[] {
  const isWait = type === 'failover.waiting';
  const name = isWait ? partOfWait[details?.['reason'] as string] : partAfter[type];
  if (name === undefined) return [];
  return [isWait || type === 'failover.failed' ? { name, at, note: text } : { name, at }];
}
