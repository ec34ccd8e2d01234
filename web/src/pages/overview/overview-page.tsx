// The first page: the cluster's picture, and below it what is broken and what to do, beside what is at risk.

import { useMemo } from 'preact/hooks';
import type { ClusterReply } from '../../../../src/schema/cluster/cluster.ts';
import { cluster, clusterError } from '../../api/live.ts';
import { useResource } from '../../api/resource.ts';
import { Card } from '../../components/card.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded, Loading } from '../../components/states.tsx';
import { ClusterPicture } from '../../picture/cluster-picture.tsx';
import { liveScene } from '../../picture/live-scene.ts';
import { EventList } from '../history/event-list.tsx';
import { Capacity } from './capacity.tsx';
import { Tiles } from './health.tsx';
import { NextFailure } from './next-failure.tsx';
import { Problems } from './problems.tsx';
import { Repair } from './repair.tsx';
import './overview.css';

/** A split of the storage network alone causes no event. */
const networksPollMs = 3000;
/** Leaves room for the problems and the tables on a screen that is 900 pixels high. */
const maxPictureHeight = 285;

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
  const isCalm = status.problems.length === 0;
  return (
    <div class="stack overview">
      <section class="card" aria-label="Hosts and networks">
        <Tiles status={status} />
        <Loaded resource={networks}>
          {() => scene && <ClusterPicture scene={scene} maxHeight={maxPictureHeight} />}
        </Loaded>
      </section>
      <div class="overview-columns">
        <div class="stack">
          <Problems status={status} />
          {isCalm && <Capacity status={status} />}
        </div>
        <div class="stack">
          {status.readiness && <NextFailure status={status} readiness={status.readiness} />}
          {status.repair && <Repair outlook={status.repair} />}
        </div>
      </div>
      {!isCalm && <Capacity status={status} />}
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
    </div>
  );
}

export function OverviewPage() {
  return (
    <Page title="Overview">
      {cluster.value ? <Overview status={cluster.value} /> : <Loading error={clusterError.value} />}
    </Page>
  );
}
