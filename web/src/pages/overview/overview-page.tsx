// The first page: the cluster's health, what needs attention and the capacity, and below them its picture and events.

import { useMemo } from 'preact/hooks';
import type { ClusterReply } from '../../../../src/schema/cluster/cluster.ts';
import { cluster } from '../../api/live.ts';
import { useResource } from '../../api/resource.ts';
import { Card } from '../../components/card.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded, Loading } from '../../components/states.tsx';
import { ClusterPicture } from '../../picture/cluster-picture.tsx';
import { liveScene } from '../../picture/live-scene.ts';
import { EventList } from '../history/event-list.tsx';
import { Capacity } from './capacity.tsx';
import { Tiles } from './health.tsx';
import { Problems } from './problems.tsx';
import { Readiness } from './readiness.tsx';
import { Repair } from './repair.tsx';
import './overview.css';

/** A split of the storage network alone causes no event. */
const networksPollMs = 3000;

function Overview({ status }: { status: ClusterReply }) {
  const networks = useResource('GET /v1/cluster/networks', {
    everyMs: networksPollMs,
    when: ({ type }) => /^(host|master|storage)\./.test(type),
  });
  const vms = useResource('GET /v1/vms', {}).data;
  const recent = useResource('GET /v1/history', {
    query: { limit: 6, type: 'host,cluster,master,ha,vm,failover,storage' },
    everyMs: 60_000,
  });
  const scene = useMemo(
    () => networks.data && liveScene(status, networks.data, vms ?? []),
    [status, networks.data, vms],
  );
  return (
    <>
      <Tiles status={status} />
      <div class="overview-columns">
        <Problems status={status} />
        <Capacity status={status} />
      </div>
      {status.readiness && <Readiness readiness={status.readiness} />}
      {status.repair && <Repair outlook={status.repair} />}
      <Card
        flush
        title="Hosts and networks"
        actions={<span class="muted">As seen from {status.answeredBy}</span>}
      >
        <Loaded resource={networks}>{() => scene && <ClusterPicture scene={scene} />}</Loaded>
      </Card>
      <Card flush title="Recent events" actions={<a href="/events">All events</a>}>
        <Loaded resource={recent}>
          {({ events }) =>
            events.length === 0 ? (
              <EmptyState title="No events yet" />
            ) : (
              <EventList events={events} isBrief />
            )
          }
        </Loaded>
      </Card>
    </>
  );
}

export function OverviewPage() {
  return (
    <Page title="Overview">
      {cluster.value ? <Overview status={cluster.value} /> : <Loading />}
    </Page>
  );
}
