// The cluster picture: hosts with their VMs, grouped by site, between the partitions of both networks. Its caption and its table say the
// same in words.

import { Crown, Eye } from 'lucide-preact';
import { useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { namesText } from '../../../src/model/text/names-text.ts';
import { path } from '../api/client.ts';
import { Badge } from '../components/badge.tsx';
import { type Column, Table } from '../components/table.tsx';
import { HostCard, Mark, SitePanel, VmChip, vmTones } from './host-card.tsx';
import { layOut } from './layout.ts';
import './picture.css';
import { Rails } from './rails.tsx';
import { type Scene, type SceneHost, sitesOf, vmsByHost } from './scene.ts';
import { hostLabel, networkLabels, networkText, placeText, siteText } from './scene-text.ts';

const maxWaiting = 12;
const networks = ['ha', 'storage'] as const;
const waitLabels: Readonly<Record<string, string>> = {
  capacity: 'a host',
  lock: 'its lock',
  dependency: 'another VM',
  retry: 'a retry',
  disarmed: 'HA to be armed',
};

/** `minVms` keeps room for that many VMs on each host. */
export function ClusterPicture({ scene, minVms = 0 }: { scene: Scene; minVms?: number }) {
  const [isText, setText] = useState(false);
  const sites = sitesOf(scene);
  return (
    <figure class="picture">
      {isText ? <SceneTable scene={scene} /> : <Drawing scene={scene} minVms={minVms} />}
      <Waiting scene={scene} />
      <figcaption>
        <dl>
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
          {!isText && <Legend hasViewpoint={scene.viewpoint !== null} />}
          <button type="button" onClick={() => setText(!isText)}>
            Show as {isText ? 'a picture' : 'a table'}
          </button>
        </div>
      </figcaption>
    </figure>
  );
}

function Drawing({ scene, minVms }: { scene: Scene; minVms: number }) {
  const frame = useRef<HTMLDivElement>(null);
  const [width, setWidth] = useState(0);
  useLayoutEffect(() => {
    const measure = () => setWidth(frame.current?.clientWidth ?? 0);
    const observer = new ResizeObserver(measure);
    if (frame.current) observer.observe(frame.current);
    measure();
    return () => observer.disconnect();
  }, []);
  const layout = useMemo(() => layOut(scene, width, minVms), [scene, width, minVms]);
  const { isCompact, cards, height } = layout;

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
    <div ref={frame} class="picture-frame">
      {width > 0 && (
        <svg
          key={width}
          width={width}
          height={height}
          data-compact={isCompact}
          role="group"
          aria-label="Hosts, VMs and networks"
        >
          {layout.panels.map((panel) => (
            <SitePanel key={`${panel.site.name} ${panel.y}`} {...panel} />
          ))}
          <Rails scene={scene} layout={layout} />
          {cards.map((card) => (
            <HostCard key={card.host.name} scene={scene} card={card} isCompact={isCompact} />
          ))}
          <g>
            {chips.map(({ key, chip }) => (
              <VmChip
                key={key}
                chip={chip}
                isCompact={isCompact}
                isLinked={scene.viewpoint !== null}
              />
            ))}
          </g>
        </svg>
      )}
    </div>
  );
}

function Waiting({ scene: { waiting, viewpoint } }: { scene: Scene }) {
  if (waiting.length === 0) return null;
  return (
    <ul class="picture-waiting row" aria-label="VMs that wait for a restart">
      {waiting.slice(0, maxWaiting).map(({ name, reason }) => (
        <li key={name}>
          {viewpoint === null ? <strong>{name}</strong> : <a href={path`/vms/${name}`}>{name}</a>}{' '}
          waits for {waitLabels[reason] ?? reason}
        </li>
      ))}
      {waiting.length > maxWaiting && <li>and {waiting.length - maxWaiting} more</li>}
    </ul>
  );
}

function Legend({ hasViewpoint }: { hasViewpoint: boolean }) {
  const marks = {
    running: 'Running',
    migrating: 'Starting or migrating',
    paused: 'Paused',
  } as const;
  return (
    <>
      {(['running', 'migrating', 'paused'] as const).map((state) => (
        <span key={state} class={`tone-${vmTones[state]}`}>
          <svg width={8} height={8} aria-hidden="true">
            <Mark state={state} x={0} y={0} size={8} />
          </svg>
          {marks[state]}
        </span>
      ))}
      <span>
        <i class="picture-legend-bar" /> Memory
      </span>
      <span>
        <Crown size={13} aria-hidden="true" /> Master
      </span>
      {hasViewpoint && (
        <span>
          <Eye size={14} aria-hidden="true" /> This host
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
  return (
    <Table
      label="Hosts, VMs and networks"
      columns={columns}
      rows={scene.hosts}
      rowKey={(host) => host.name}
    />
  );
}
