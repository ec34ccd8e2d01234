// The cluster picture: hosts with their VMs, grouped by site, between the partitions of both networks. Its caption and its table say the
// same in words.

import { Crown, Eye } from 'lucide-preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { append } from '../../../src/model/primitives/multimap.ts';
import { namesText } from '../../../src/model/text/names-text.ts';
import { path } from '../api/client.ts';
import { Badge } from '../components/badge.tsx';
import { type Column, Table } from '../components/table.tsx';
import { HostCard, Mark, minEyeWidth, SitePanel, VmChip, vmTones } from './host-card.tsx';
import { type Layout, layOut, layOutWithin } from './layout.ts';
import './picture.css';
import { Rails } from './rails.tsx';
import { isSplit, type Scene, type SceneHost, sitesOf, vmsByHost } from './scene.ts';
import { hostLabel, networkLabels, networkText, placeText, siteText } from './scene-text.ts';

/** Of each reason. */
const maxWaiting = 5;
const networks = ['ha', 'storage'] as const;
const waitLabels: Readonly<Record<string, string>> = {
  capacity: 'a host',
  lock: 'the lock',
  dependency: 'another VM',
  retry: 'a retry',
  disarmed: 'HA to be armed',
};

interface PictureProps {
  readonly scene: Scene;
  /** Keeps room for that many VMs on each host. */
  readonly minVms?: number;
  /** The drawing gives up detail to stay below this height, and the caption only tells of splits. */
  readonly maxHeight?: number;
}

export function ClusterPicture({ scene, minVms = 0, maxHeight }: PictureProps) {
  const [isText, setText] = useState(false);
  const frame = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const measure = () => setWidth(frame.current?.clientWidth ?? 0);
    const observer = new ResizeObserver(measure);
    if (frame.current) observer.observe(frame.current);
    measure();
    return () => observer.disconnect();
  }, []);
  const layout = useMemo(
    () =>
      maxHeight === undefined
        ? layOut(scene, width, minVms)
        : layOutWithin(scene, width, maxHeight),
    [scene, width, minVms, maxHeight],
  );
  const isBrief = maxHeight !== undefined && !isSplit(scene) && !isText;
  const sites = sitesOf(scene);
  return (
    <figure class="picture">
      <div ref={frame} class="picture-frame">
        {!isText && width > 0 && <Drawing scene={scene} layout={layout} />}
      </div>
      {isText && <SceneTable scene={scene} />}
      <Waiting scene={scene} />
      <figcaption data-brief={isBrief}>
        <dl class={isBrief ? 'visually-hidden' : undefined}>
          {sites.length > 0 && (
            <div>
              <dt>Sites</dt>
              <dd>{sites.map(siteText).join(' ')}</dd>
            </div>
          )}
          {networks.map((network) => (
            <div key={network} class={`rail-${network}`}>
              <dt>{networkLabels[network]} network</dt>
              <dd>{networkText(scene, network)}</dd>
            </div>
          ))}
        </dl>
        <div class="picture-legend muted">
          {!isText && <Legend scene={scene} layout={layout} />}
          <button type="button" onClick={() => setText(!isText)}>
            Show as {isText ? 'a picture' : 'a table'}
          </button>
        </div>
      </figcaption>
    </figure>
  );
}

function Drawing({ scene, layout }: { scene: Scene; layout: Layout }) {
  const { detail, cards, width, height } = layout;

  // A VM keeps its element when it changes hosts, so it glides there. A paused copy may stay behind.
  const seen = new Set<string>();
  const chips = cards
    .flatMap((card) => card.chips)
    .sort((a, b) => Number(a.vm.state === 'paused') - Number(b.vm.state === 'paused'))
    .map((chip) => {
      const key = seen.has(chip.vm.name) ? `${chip.vm.name} ${chip.vm.host}` : chip.vm.name;
      seen.add(key);
      return { key, chip };
    })
    .sort((a, b) => (a.key < b.key ? -1 : 1));

  return (
    <svg
      key={width}
      width={width}
      height={height}
      data-detail={detail}
      role="group"
      aria-label="Hosts, VMs and networks"
    >
      {layout.panels.map((panel) => (
        <SitePanel key={`${panel.site.name} ${panel.y}`} {...panel} />
      ))}
      <Rails scene={scene} layout={layout} />
      {cards.map((card) => (
        <HostCard key={card.host.name} scene={scene} card={card} detail={detail} />
      ))}
      <g>
        {chips.map(({ key, chip }) => (
          <VmChip
            key={key}
            chip={chip}
            isCompact={detail === 'dots'}
            isLinked={scene.viewpoint !== null}
          />
        ))}
      </g>
    </svg>
  );
}

function Waiting({ scene: { waiting, viewpoint } }: { scene: Scene }) {
  if (waiting.length === 0) return null;
  const byReason = new Map<string, string[]>();
  for (const { name, reason } of waiting) append(byReason, reason, name);
  return (
    <ul class="picture-waiting row" aria-label="VMs that wait for a restart">
      {[...byReason].map(([reason, names]) => (
        <li key={reason}>
          {names
            .sort()
            .slice(0, maxWaiting)
            .map((name, at) => [
              at > 0 && ', ',
              viewpoint === null ? (
                <strong>{name}</strong>
              ) : (
                <a href={path`/vms/${name}`}>{name}</a>
              ),
            ])}
          {names.length > maxWaiting && ` and ${names.length - maxWaiting} more`}{' '}
          {names.length === 1 ? 'waits' : 'wait'} for {waitLabels[reason] ?? reason}
        </li>
      ))}
    </ul>
  );
}

function Legend({ scene: { viewpoint }, layout }: { scene: Scene; layout: Layout }) {
  const { detail, hasLabels, cards } = layout;
  const marks = {
    running: 'Running',
    migrating: 'Starting or migrating',
    paused: 'Paused',
  } as const;
  const hasEye = detail !== 'none' && cards.every(({ width }) => width >= minEyeWidth);
  return (
    <>
      {detail === 'counts' &&
        !hasLabels &&
        networks.map((network) => (
          <span key={network} class={`rail-${network}`}>
            <i class="picture-legend-bar" /> {networkLabels[network]} network
          </span>
        ))}
      {(detail === 'names' || detail === 'dots') &&
        (['running', 'migrating', 'paused'] as const).map((state) => (
          <span key={state} class={`tone-${vmTones[state]}`}>
            <svg width={8} height={8} aria-hidden="true">
              <Mark state={state} x={0} y={0} size={8} />
            </svg>
            {marks[state]}
          </span>
        ))}
      {detail !== 'none' && (
        <span>
          <i class="picture-legend-bar" /> Memory
        </span>
      )}
      <span>
        <Crown size={13} aria-hidden="true" /> Master
      </span>
      {viewpoint !== null && (
        <span>
          {hasEye && <Eye size={14} aria-hidden="true" />} As seen from {viewpoint}
        </span>
      )}
    </>
  );
}

function SceneTable({ scene }: { scene: Scene }) {
  const vms = vmsByHost(scene);
  const columns: Column<SceneHost>[] = [
    { header: 'Host', cell: (host) => `${host.name}${host.isMaster ? ' (master)' : ''}` },
    ...(scene.hosts.some(({ site }) => site !== undefined)
      ? [{ header: 'Site', cell: (host: SceneHost) => host.site ?? '–' }]
      : []),
    {
      header: 'State',
      cell: (host) => {
        const { text, tone } = hostLabel(scene, host);
        return <Badge tone={tone}>{text}</Badge>;
      },
    },
    ...networks.map((network) => ({
      header: `${networkLabels[network]} network`,
      cell: (host: SceneHost) => placeText(scene, network, host.name),
    })),
    {
      header: 'VMs',
      cell: (host) =>
        namesText(
          (vms.get(host.name) ?? []).map(({ name, state, word }) =>
            (word?.[0] ?? state) === 'running' ? name : `${name} (${word?.[0] ?? state})`,
          ),
        ) || 'None',
    },
  ];
  return <Table label="Hosts, VMs and networks" columns={columns} rows={scene.hosts} />;
}
