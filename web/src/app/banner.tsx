// Says on every page when it has lost its host, when that host sees only part of the cluster, or when a host or VM is
// down.

import { useLocation } from 'preact-iso';
import { lostLinkCode } from '../../../src/model/monitoring/site-links.ts';
import { isDown, splitKeys } from '../../../src/model/monitoring/split.ts';
import { namesText } from '../../../src/model/text/names-text.ts';
import type { ClusterReply } from '../../../src/schema/cluster/cluster.ts';
import { cluster, lostAt } from '../api/live.ts';
import { session } from '../api/session.ts';
import { Notice } from '../components/states.tsx';
import { formatTime } from '../format.ts';
import { isOpenPage } from './routes.ts';

/** What the answering host does not see of a split cluster, as sentences, and the hosts that are known to be up beyond it. */
function splitOf({ answeredBy, hosts, problems }: ClusterReply): {
  sentences: string[];
  beyond: string[];
} {
  const splits = problems
    .filter(({ key }) => key in splitKeys)
    .map(({ key, subjects }) => ({
      where: splitKeys[key],
      names: subjects.map(({ name }) => name),
    }));
  // A host that reaches both sites sees the whole cluster.
  const links = problems.filter(
    ({ code, subjects }) => code === lostLinkCode && subjects.length > 0,
  );
  const missing = [
    ...links.flatMap(({ subjects }) => subjects.map(({ name }) => name)),
    ...splits.flatMap(({ names }) => names),
  ];
  return {
    sentences: [
      ...links.map(({ title }) => `${title}.`),
      ...splits.map(
        ({ where, names }) => `${answeredBy} does not reach ${namesText(names)} on ${where}.`,
      ),
    ],
    beyond: hosts
      .filter((host) => missing.includes(host.name) && !isDown(host))
      .map(({ name }) => name),
  };
}

function OtherHosts({ lead, hosts }: { lead: string; hosts: readonly string[] }) {
  const { url: page } = useLocation();
  const others = session.value?.hosts.filter(({ name }) => hosts.includes(name)).slice(0, 8) ?? [];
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

function LostConnection({ at }: { at: number }) {
  const own = session.value?.host;
  const dead = cluster.value?.hosts.filter(isDown).map(({ name }) => name) ?? [];
  const all = session.value?.hosts.map(({ name }) => name) ?? [];
  return (
    <Notice tone="danger" title={`The connection to ${own} is lost.`}>
      This page shows the state at {formatTime(at)}, and keeps trying.{' '}
      <OtherHosts lead="Continue on" hosts={all.filter((it) => it !== own && !dead.includes(it))} />
    </Notice>
  );
}

function Message() {
  const { path } = useLocation();
  if (lostAt.value !== null) return <LostConnection at={lostAt.value} />;
  const status = cluster.value;
  if (status === undefined) return null;
  const { sentences, beyond } = splitOf(status);
  const isRemoved = status.problems.some(({ code }) => code === 'host-removed');
  if (sentences.length > 0 && !isRemoved) {
    const title = `You ${beyond.length > 0 ? 'see' : 'may see'} only part of the cluster.`;
    return (
      <Notice tone="warning" title={title}>
        {sentences.join(' ')} <OtherHosts lead="See the view from" hosts={beyond} />
      </Notice>
    );
  }
  const worst = status.problems.find(
    (it) => it.severity === 'critical' || it.code === 'host-down' || it.code === lostLinkCode,
  );
  // The overview has the whole story.
  if (worst === undefined || (path === '/' && isOpenPage('/'))) return null;
  return (
    <Notice tone={worst.severity === 'critical' ? 'danger' : 'warning'} title={`${worst.title}.`}>
      {isOpenPage('/') ? <a href="/">See what to do</a> : worst.effects[0]}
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
