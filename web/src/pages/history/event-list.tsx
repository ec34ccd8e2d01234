// Events, one to a row.

import { eventKey } from '../../../../src/model/monitoring/history.ts';
import type { HistoryEventReply } from '../../../../src/schema/monitoring/history.ts';
import { path } from '../../api/client.ts';
import { isMember } from '../../api/session.ts';
import { Badge, type Tone } from '../../components/badge.tsx';
import { Sentence } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { formatTime } from '../../format.ts';
import './history.css';

/** By the part of an event's type after the dot. */
const tones: readonly (readonly [Tone, RegExp])[] = [
  [
    'danger',
    /\.(failed|exited|panicked|hung|stuck|serviceFailing|thawFailed|lost|abandoned|damaged|deviceFailed|networkFailed|full|hostFull|unreadable|migrationFailed)$/,
  ],
  [
    'warning',
    /\.(suspected|quarantined|timeStepped|emulating|disarmed|warned|cannot\w+|silent|serviceUnknown|paused|evacuating|diskDetached|detected|waiting|copyLost|deviceSlow|hostNearFull|pathBlackHole|detourBegan|badBlock|trimmed|refused)$/,
  ],
  [
    'good',
    /\.(up|started|ready|serving|resumed|migrated|protected|guestReady|copyRestored|deviceBack|pathRestored|detourEnded|networkRestored|repaired|armed)$/,
  ],
];

const toneOf = (type: string): Tone =>
  tones.find(([, types]) => types.test(type))?.[0] ?? 'neutral';

const columns: readonly Column<HistoryEventReply>[] = [
  {
    header: 'Time',
    width: '1%',
    cell: ({ at }) => <span class="event-time muted">{formatTime(at)}</span>,
  },
  {
    header: 'Type',
    width: '1%',
    secondary: true,
    cell: ({ type }) => <Badge tone={toneOf(type)}>{type}</Badge>,
  },
  {
    header: 'Event',
    cell: ({ text }) => (
      <span class="event-text">
        <Sentence text={text} />
      </span>
    ),
  },
  {
    header: 'VM',
    secondary: true,
    cell: ({ vmName }) =>
      vmName !== undefined && (
        <a class="event-name" href={path`/vms/${vmName}`}>
          {vmName}
        </a>
      ),
  },
  {
    header: 'Seen by',
    secondary: true,
    cell: ({ host }) =>
      isMember() ? (
        <span class="event-name">{host}</span>
      ) : (
        <a class="event-name" href={path`/hosts/${host}`}>
          {host}
        </a>
      ),
  },
];

export function EventList({
  events,
  isBrief = false,
}: {
  events: readonly HistoryEventReply[];
  isBrief?: boolean;
}) {
  if (!isBrief) return <Table label="Events" columns={columns} rows={events} rowKey={eventKey} />;
  return (
    <ul class="event-list">
      {events.map((event) => (
        <li key={eventKey(event)} class={`tone-${toneOf(event.type)}`}>
          <span class="event-text">
            <Sentence text={event.text} />
          </span>
          <small class="event-time muted">{formatTime(event.at)}</small>
        </li>
      ))}
    </ul>
  );
}
