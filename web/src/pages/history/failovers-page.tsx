// The latest outages, or migrations, of all VMs. The history says which VMs had one; their timelines have the rest.

import { LifeBuoy } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import type {
  HistoryGapReply,
  TimelineEntryReply,
} from '../../../../src/schema/monitoring/history.ts';
import { asApiError, call } from '../../api/client.ts';
import { onEvent } from '../../api/live.ts';
import { startRefresher } from '../../api/refresher.ts';
import type { Resource } from '../../api/resource.ts';
import { Button } from '../../components/button.tsx';
import { Gaps } from '../../components/gaps.tsx';
import { Page, Tabs } from '../../components/page.tsx';
import { EmptyCard, Loaded } from '../../components/states.tsx';
import { TimelineEntry } from '../../timeline/timeline-entry.tsx';

type Kind = TimelineEntryReply['kind'];

const pageEntries = 10;
const maxEntries = 100;
const pollMs = 30_000;
/** The events with which an entry can begin. */
const openers = { outage: 'failover.detected,vm.paused,vm.exited', migration: 'vm.migrating' };

interface Latest {
  readonly entries: readonly {
    key: string;
    vm: string;
    isRemoved: boolean;
    entry: TimelineEntryReply;
  }[];
  readonly hasOlder: boolean;
  readonly gaps: readonly HistoryGapReply[];
}

async function loadLatest(kind: Kind, count: number, signal: AbortSignal): Promise<Latest> {
  const { events, gaps } = await call(
    'GET /v1/history',
    { query: { limit: 1000, type: openers[kind] } },
    { signal },
  );
  const vms = [...new Set(events.flatMap(({ vm }) => vm ?? []))];
  const timelines = await Promise.all(
    vms.slice(0, count).map((vm) => call('GET /v1/vms/:vm/timeline', { vm }, { signal })),
  );
  const entries = timelines
    .flatMap(({ vm, name, isRemoved = false, entries }) =>
      entries.map((entry, index) => ({ key: `${vm} ${index}`, vm: name, isRemoved, entry })),
    )
    .filter(({ entry }) => entry.kind === kind)
    .sort((a, b) => b.entry.startedAt - a.entry.startedAt || a.vm.localeCompare(b.vm));
  return {
    entries: entries.slice(0, count),
    hasOlder: Math.max(vms.length, entries.length) > count,
    gaps,
  };
}

function Entries({ kind }: { kind: Kind }) {
  const [count, setCount] = useState(pageEntries);
  const [latest, setState] = useState<Resource<Latest>>({});
  useEffect(() => {
    const refresher = startRefresher(async (signal) => {
      const result = await loadLatest(kind, count, signal).then(
        (data) => () => ({ data }),
        (thrown: unknown) => (last: object) => ({ ...last, error: asApiError(thrown) }),
      );
      if (!signal.aborted) setState(result);
    }, pollMs);
    const unsubscribe = onEvent((event) => {
      if (event === null || /^(vm|failover|host)\./.test(event.type)) refresher.request();
    });
    return () => {
      unsubscribe();
      refresher.stop();
    };
  }, [kind, count]);

  return (
    <Loaded resource={latest}>
      {({ entries, hasOlder, gaps }) => (
        <>
          <Gaps what="Events" gaps={gaps} />
          {entries.length === 0 && (
            <EmptyCard
              icon={LifeBuoy}
              title={kind === 'outage' ? 'No VM has had an outage' : 'No VM has migrated'}
            >
              Each one appears here as it happens, with where its time goes.
            </EmptyCard>
          )}
          {entries.map(({ key, ...props }) => (
            <TimelineEntry key={key} {...props} />
          ))}
          {hasOlder && count < maxEntries && (
            <Button onClick={() => setCount(count + pageEntries)}>Show older</Button>
          )}
          {hasOlder && count >= maxEntries && (
            <p class="muted">Each VM's Timeline tab has its older entries.</p>
          )}
        </>
      )}
    </Loaded>
  );
}

export function FailoversPage() {
  const kind = useLocation().path === '/failovers/migrations' ? 'migration' : 'outage';
  const tabs = [
    { label: 'Outages', href: '/failovers', isCurrent: kind === 'outage' },
    { label: 'Migrations', href: '/failovers/migrations', isCurrent: kind === 'migration' },
  ];
  return (
    <Page title="Failovers">
      <Tabs label="Kind" tabs={tabs} />
      <Entries key={kind} kind={kind} />
    </Page>
  );
}
