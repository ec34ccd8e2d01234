// Says when the page has lost its host, or when that host sees only part of the cluster, and links to the other hosts.

import { useLocation } from 'preact-iso';
import type { ClusterReply } from '../../../src/schema/cluster/cluster.ts';
import { cluster, gaps, lostAt } from '../api/live.ts';
import { session } from '../api/session.ts';
import { Notice } from '../components/states.tsx';
import { formatTime } from '../format.ts';

const names = new Intl.ListFormat('en');

/** What the answering host does not see, as sentences. */
function limitations({ answeredBy, master, hosts }: ClusterReply): string[] {
  const others = hosts.filter(({ name }) => name !== answeredBy);
  const offHa = others
    .filter(({ state }) =>
      ['hostDown', 'networkPartitionedFromMaster', 'networkIsolated'].includes(state),
    )
    .map(({ name }) => name);
  const offStorage = others
    .filter(({ storage }) => storage === 'unreachable')
    .map(({ name }) => name);
  const silent = gaps.value
    .filter(({ reason }) => reason === 'unreachable')
    .map(({ host }) => host);
  const missing = (list: string[], where: string) =>
    list.length === 0 ? [] : [`${answeredBy} does not reach ${names.format(list)}${where}.`];
  const offBoth = offHa.filter((name) => offStorage.includes(name));
  const only = (list: string[], ...known: string[][]) =>
    list.filter((name) => !known.flat().includes(name));
  return [
    ...missing([...offBoth, ...only(silent, offHa, offStorage)], ''),
    ...missing(only(offHa, offBoth), ' on the HA network'),
    ...missing(only(offStorage, offBoth), ' on the storage network'),
    ...(master === null ? [`${answeredBy} knows of no HA master.`] : []),
  ];
}

function OtherHosts({ lead }: { lead: string }) {
  const { url: page } = useLocation();
  const others = session.value?.hosts.filter(({ name }) => name !== session.value?.host) ?? [];
  if (others.length === 0) return null;
  return (
    <span>
      {lead}{' '}
      {others.map(({ name, url }, index) => (
        <>
          {index > 0 && ', '}
          <a href={`${url}${page}`}>{name}</a>
        </>
      ))}
      .
    </span>
  );
}

function Message() {
  if (lostAt.value !== null) {
    return (
      <Notice tone="danger" title={`The connection to ${session.value?.host} is lost.`}>
        This page shows the state at {formatTime(lostAt.value)}, and keeps trying.{' '}
        <OtherHosts lead="Continue on" />
      </Notice>
    );
  }
  const sentences = cluster.value ? limitations(cluster.value) : [];
  if (sentences.length === 0) return null;
  return (
    <Notice tone="warning" title="You see only part of the cluster.">
      {sentences.join(' ')} <OtherHosts lead="See the view from" />
    </Notice>
  );
}

export function Banner() {
  return (
    <div class="banner" role="status">
      <Message />
    </div>
  );
}
