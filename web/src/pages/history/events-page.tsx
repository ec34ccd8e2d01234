// The events of all hosts. The filters are in the address, so that a view can be linked to.

import { Pause, Play, ScrollText } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { eventTypes } from '../../../../src/model/events.ts';
import { cluster } from '../../api/live.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { CsvButton } from '../../components/csv-button.tsx';
import {
  type Bound,
  Field,
  namedOptions,
  SelectField,
  TextField,
} from '../../components/fields.tsx';
import { Gaps } from '../../components/gaps.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, ErrorState, Loading } from '../../components/states.tsx';
import { RetentionButton } from './audit-retention.tsx';
import { eventRows, useEventFeed } from './event-feed.ts';
import { EventList } from './event-list.tsx';
import type { FeedFilter } from './feed-merge.ts';

const typingMs = 400;
const types = Object.keys(eventTypes);
const groups = [...new Set(types.map((type) => type.split('.')[0] ?? type))];
const typeOptions = [
  { value: '', label: 'All types' },
  ...groups.map((value) => ({ value, label: `${value}.*` })),
  ...namedOptions(types.toSorted()),
];

/** The value of a `datetime-local` input. */
function localTime(ms: string): string {
  const date = new Date(Number(ms));
  if (ms === '' || Number.isNaN(date.getTime())) return '';
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}

/** Reports its text when the typing pauses. */
function NameFilter({
  value,
  onChange,
  ...field
}: Bound<string> & Record<'label' | 'placeholder', string>) {
  const [text, setText] = useState(value);
  useEffect(() => setText(value), [value]);
  useEffect(() => {
    const timer = setTimeout(() => text.trim() !== value && onChange(text.trim()), typingMs);
    return () => clearTimeout(timer);
  });
  return <TextField {...field} type="search" value={text} onChange={setText} />;
}

function Filters({
  filter,
  onChange,
}: {
  filter: FeedFilter;
  onChange: (change: Partial<FeedFilter>) => void;
}) {
  const hosts = ['', ...(cluster.value?.hosts.map(({ name }) => name) ?? []), filter.host];
  return (
    <div class="grid" style={{ '--column': '210px' }}>
      <SelectField
        label="Type"
        value={filter.type}
        options={typeOptions}
        onChange={(type) => onChange({ type })}
      />
      <SelectField
        label="Seen by"
        value={filter.host}
        options={namedOptions(hosts, 'All hosts')}
        onChange={(host) => onChange({ host })}
      />
      <NameFilter
        label="VM"
        placeholder="All VMs"
        value={filter.vm}
        onChange={(vm) => onChange({ vm })}
      />
      <NameFilter
        label="User"
        placeholder="All users"
        value={filter.user}
        onChange={(user) => onChange({ user })}
      />
      <Field label="Before">
        {(control) => (
          <input
            {...control}
            type="datetime-local"
            defaultValue={localTime(filter.until)}
            onChange={({ currentTarget }) => {
              const ms = Date.parse(currentTarget.value);
              onChange({ until: ms > 0 ? String(ms) : '' });
            }}
          />
        )}
      </Field>
    </div>
  );
}

export function EventsPage() {
  const location = useLocation();
  const { type = '', host = '', vm = '', user = '', until = '' } = location.query;
  const filter = { type, host, vm, user, until };
  const [isLive, setLive] = useState(true);
  const { feed, error, loadOlder } = useEventFeed(filter, isLive);
  const change = (changed: Partial<FeedFilter>) => {
    const values = Object.entries({ ...filter, ...changed }).filter(([, value]) => value !== '');
    location.route(`/events?${new URLSearchParams(values)}`, true);
  };
  return (
    <Page
      title="Events"
      badges={<Badge tone={isLive ? 'good' : 'neutral'}>{isLive ? 'Live' : 'Paused'}</Badge>}
      actions={
        <>
          <RetentionButton />
          <CsvButton name="events" rows={() => eventRows(filter)} />
          <Button icon={isLive ? Pause : Play} onClick={() => setLive(!isLive)}>
            {isLive ? 'Pause' : 'Resume'}
          </Button>
        </>
      }
    >
      <Filters filter={filter} onChange={change} />
      {error && <ErrorState error={error} />}
      {feed === undefined ? (
        !error && <Loading />
      ) : (
        <>
          <Gaps what="Events" gaps={feed.gaps} />
          <Card flush>
            {feed.events.length === 0 ? (
              <EmptyState icon={ScrollText} title="No events match" />
            ) : (
              <EventList events={feed.events} />
            )}
          </Card>
          {feed.hasOlder && <Button onClick={loadOlder}>Show older</Button>}
        </>
      )}
    </Page>
  );
}
