// One outage or migration: its parts drawn to scale, and the evidence on which HA restarted the VM.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { restartReasons } from '../../../src/model/ha/restart.ts';
import type { TimelineEntryReply } from '../../../src/schema/monitoring/history.ts';
import { path } from '../api/client.ts';
import { lostAt } from '../api/live.ts';
import { badge, type Word } from '../components/badge.tsx';
import { Paragraph, Sentence } from '../components/states.tsx';
import { formatDuration, formatTime } from '../format.ts';
import { type Scale, type ScaledPart, scaleOf } from './scale.ts';
import './timeline.css';

type Entry = TimelineEntryReply;

const redrawMs = 200;

/** Each part's label and colour. */
const partLooks: Readonly<Record<ScaledPart['name'], readonly [string, string]>> = {
  detection: ['Detection', 'neutral-fill'],
  election: ['Election', 'series-4'],
  lease: ['Lease', 'series-2'],
  storage: ['Storage wait', 'danger-fill'],
  capacity: ['Capacity wait', 'danger-fill'],
  dependency: ['Dependency wait', 'series-5'],
  disarmed: ['HA disarmed', 'danger-fill'],
  retry: ['Retry', 'series-5'],
  placement: ['Placement', 'series-3'],
  start: ['Start', 'series-1'],
  guestReady: ['Guest ready', 'good-fill'],
  service: ['Service ready', 'good-fill'],
  paused: ['Paused', 'warning-fill'],
  down: ['Down', 'danger-fill'],
  hostsOff: ['All hosts off', 'danger-fill'],
  prepare: ['Prepare', 'series-3'],
  copy: ['Memory copy', 'series-1'],
  switchover: ['Switch-over', 'series-2'],
};

const outcomes: Readonly<Record<Entry['outcome'], Word>> = {
  ongoing: ['Ongoing', 'warning'],
  restarted: ['Restarted', 'good'],
  resumed: ['Resumed', 'good'],
  stopped: ['Stopped', 'neutral'],
  abandoned: ['Abandoned', 'danger'],
  completed: ['Completed', 'good'],
  failed: ['Failed', 'danger'],
  cancelled: ['Cancelled', 'neutral'],
  lost: ['Guest lost', 'danger'],
  unknown: ['End unknown', 'neutral'],
};

/** The time since an ongoing entry was received. Without a connection nothing is known to go on, so it stops. */
function useAge(entry: Entry): number {
  const receivedAt = useMemo(() => performance.now(), [entry]);
  const [now, setNow] = useState(receivedAt);
  const isGrowing = entry.outcome === 'ongoing' && lostAt.value === null;
  useEffect(() => {
    if (!isGrowing) return undefined;
    const timer = setInterval(() => setNow(performance.now()), redrawMs);
    return () => clearInterval(timer);
  }, [isGrowing]);
  return now - receivedAt;
}

function titleOf({ kind, from, to, outcome }: Entry): string {
  if (kind === 'migration') return `Migration from ${from} to ${to}`;
  if (outcome === 'restarted' && from !== null && to !== null && from !== to)
    return `Failover from ${from} to ${to}`;
  return from === null ? 'Outage' : `Outage on ${from}`;
}

const percent = (fraction: number) => `${100 * fraction}%`;

function Parts({ scale }: { scale: Scale }) {
  return (
    <div class="timeline-chart" style={{ '--step': percent(1 / (scale.ticks.length - 1)) }}>
      <ol>
        {scale.parts.map((part, index) => {
          const [label, colour] = partLooks[part.name] ?? [part.name, 'neutral-fill'];
          return (
            <li key={index}>
              <span>{label}</span>
              <span class="timeline-length">
                {part.durationMs === null ? 'unknown' : formatDuration(part.durationMs)}
              </span>
              <span class="timeline-track">
                <i
                  data-growing={part.isGrowing}
                  style={{
                    left: percent(part.start),
                    width: percent(part.length),
                    backgroundColor: `var(--${colour})`,
                  }}
                />
              </span>
              {part.note !== null && part.name === 'retry' && (
                <small class="muted">
                  <details>
                    <summary>A start failed, and HA tried again</summary>
                    <Sentence text={part.note} />
                  </details>
                </small>
              )}
              {part.note !== null && part.name !== 'retry' && (
                <small class="muted">
                  At the time: <Sentence text={part.note} />
                </small>
              )}
            </li>
          );
        })}
      </ol>
      <div class="timeline-axis muted" aria-hidden="true">
        {scale.ticks.map(({ at, label }) => (
          <span key={at} style={{ left: percent(at) }}>
            {label}
          </span>
        ))}
      </div>
    </div>
  );
}

/** `vm` is for a list of several VMs, where the evidence starts folded. */
export function TimelineEntry({
  entry,
  vm,
  isRemoved,
}: {
  entry: Entry;
  vm?: string;
  isRemoved?: boolean;
}) {
  const scale = scaleOf(entry, useAge(entry));
  const { restart, downtimeMs, durationMs } = entry;
  const isOngoing = entry.outcome === 'ongoing';
  return (
    <article class="card timeline-entry">
      <header class="row card-header">
        <div class="row">
          <h2>
            {vm !== undefined && (
              <>
                {isRemoved ? `${vm} (removed)` : <a href={path`/vms/${vm}/timeline`}>{vm}</a>}
                {' · '}
              </>
            )}
            {titleOf(entry)}
          </h2>
          {badge(outcomes[entry.outcome])}
        </div>
        <p class="timeline-figures muted">
          {downtimeMs !== null && (
            <span>
              Downtime <strong>{formatDuration(downtimeMs)}</strong>
            </span>
          )}
          {durationMs !== null && (
            <span>
              {isOngoing ? 'So far' : 'Total'} <strong>{formatDuration(scale.totalMs)}</strong>
            </span>
          )}
          <span>{formatTime(entry.startedAt)}</span>
        </p>
      </header>
      <div class="card-body">
        <Paragraph text={entry.text} isMuted />
        {scale.parts.length > 0 && <Parts scale={scale} />}
        {restart && (
          <details open={vm === undefined}>
            <summary>
              Evidence of master {restart.master} (term {restart.term}):{' '}
              {restartReasons[restart.finding] ?? restart.finding}
            </summary>
            <ul>
              {restart.evidence.map((seen) => (
                <li key={seen}>{seen}</li>
              ))}
            </ul>
          </details>
        )}
      </div>
    </article>
  );
}
