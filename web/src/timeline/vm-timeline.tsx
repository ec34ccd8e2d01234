// The outages and migrations of one VM, the newest first, kept up to date.

import { History } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { path } from '../api/client.ts';
import { useResource } from '../api/resource.ts';
import { Button } from '../components/button.tsx';
import { Gaps } from '../components/gaps.tsx';
import { EmptyCard, Loaded } from '../components/states.tsx';
import { TimelineEntry } from './timeline-entry.tsx';

const pageEntries = 20;

/** `vm` is a name or an id. */
export function VmTimeline({ vm }: { vm: string }) {
  const timeline = useResource('GET /v1/vms/:vm/timeline', {
    vm,
    when: (event) => event.vm === vm || event.vmName === vm || event.type.startsWith('host.'),
  });
  const [shown, setShown] = useState(pageEntries);
  return (
    <Loaded resource={timeline}>
      {({ name, entries, truncated, gaps }) => (
        <div class="stack">
          {entries.length === 0 && (
            <EmptyCard icon={History} title="No outages or migrations">
              Each failover and migration of {name} appears here, with where its time went.
            </EmptyCard>
          )}
          {entries
            .map((entry, index) => <TimelineEntry key={index} entry={entry} />)
            .slice(-shown)
            .reverse()}
          {entries.length > shown && (
            <Button onClick={() => setShown(shown + pageEntries)}>Show older</Button>
          )}
          {truncated && entries.length <= shown && (
            <p class="muted">
              Older entries are left out.{' '}
              <a href={path`/events?vm=${name}`}>See the events of {name}.</a>
            </p>
          )}
          <Gaps what="Events" gaps={gaps} />
        </div>
      )}
    </Loaded>
  );
}
