// Lays the cluster picture out as a bus diagram. Hosts stand in rows and keep their places. Each partition is a rail:
// those of the HA network run above the hosts, those of the storage network below. Rails that would overlap take
// separate lanes, and a trunk in the margin joins the rails of a partition that spans rows. The hosts of a site
// stand together, on a panel that the rails cross.

import {
  type NetworkName,
  type Scene,
  type SceneHost,
  type SceneSite,
  type SceneVm,
  sitesOf,
  vmsByHost,
} from './scene.ts';

export interface Box {
  readonly x: number;
  readonly y: number;
  readonly width: number;
  readonly height: number;
}

export interface Card extends Box {
  readonly host: SceneHost;
  readonly chips: readonly (Box & { readonly vm: SceneVm })[];
  /** The VMs that did not fit, and where their number goes. */
  readonly more: (Box & { readonly count: number }) | null;
}

export interface Rail {
  readonly network: NetworkName;
  /** Index in the network's partitions. */
  readonly partition: number;
  readonly y: number;
  readonly fromX: number;
  readonly toX: number;
  /** Where each host of the row plugs in. `y` is the edge of its card. */
  readonly taps: readonly { readonly host: string; readonly x: number; readonly y: number }[];
  /** The trunk that it joins, and the rail of the row above that the trunk comes from. */
  readonly trunk: { readonly x: number; readonly fromY: number } | null;
}

/** The part of a site that is in one row. */
export interface Panel extends Box {
  readonly site: SceneSite;
}

export interface Layout {
  readonly width: number;
  readonly height: number;
  /** VMs are dots without names. */
  readonly isCompact: boolean;
  readonly cards: readonly Card[];
  readonly rails: readonly Rail[];
  readonly panels: readonly Panel[];
}

const roomy = {
  minWidth: 132,
  maxWidth: 208,
  gap: 16,
  head: 66,
  chip: 22,
  chipGap: 4,
  maxLines: 6,
};
const compact = {
  minWidth: 86,
  maxWidth: 132,
  gap: 8,
  head: 56,
  chip: 10,
  chipGap: 3,
  maxLines: 3,
};
type Metrics = typeof roomy;

const padding = 8;
const laneHeight = 24;
const trunkMargin = 20;
/** The room for a site's name above its rails, and what the gaps between hosts and rows grow by. */
const panel = { head: 24, gap: 10 };

/** `minVms` keeps room for this many VMs on each host, so that the picture does not jump during a playback. */
export function layOut(scene: Scene, width: number, minVms = 0): Layout {
  const sites = sitesOf(scene);
  const roomyGrid = gridOf(scene, sites, width, roomy);
  const isCompact = roomyGrid.rows.length > 2;
  const { metrics, columns, rows, cardWidth } = isCompact
    ? gridOf(scene, sites, width, compact)
    : roomyGrid;
  const pitch = cardWidth + metrics.gap;
  const left = Math.round((width - columns * pitch + metrics.gap) / 2);
  const right = left + columns * pitch - metrics.gap;

  const vms = vmsByHost(scene);
  const perLine = isCompact ? Math.floor((cardWidth - 2 * padding + 3) / (compact.chip + 3)) : 1;
  const mostVms = Math.max(1, minVms, ...[...vms.values()].map(({ length }) => length));
  const lines = Math.min(metrics.maxLines, Math.ceil(mostVms / perLine));
  const height =
    metrics.head + lines * (metrics.chip + metrics.chipGap) - metrics.chipGap + padding;

  const rowOf = new Map(rows.flatMap((hosts, row) => hosts.map(({ name }) => [name, row])));
  const trunks = {
    ha: trunksOf(scene.ha.partitions, rowOf).map((it) => (it === null ? null : left - it)),
    storage: trunksOf(scene.storage.partitions, rowOf).map((it) =>
      it === null ? null : right + it,
    ),
  };
  const cards: Card[] = [];
  const rails: Rail[] = [];
  const panels: Panel[] = [];
  let y = 0;
  for (const hosts of rows) {
    if (panels.length > 0) y += panel.gap;
    const ports = hosts.map(({ name }, at) => ({
      host: name,
      x: left + at * pitch + cardWidth / 2,
    }));
    const above = spansOf(scene.ha.partitions, ports, trunks.ha);
    const below = spansOf(scene.storage.partitions, ports, trunks.storage);
    const top = y + (sites.length > 0 ? panel.head : 0) + bandHeight(above);
    for (const [at, host] of hosts.entries()) {
      const box = { x: left + at * pitch, y: top, width: cardWidth, height };
      cards.push({
        ...box,
        host,
        ...chipsOf(vms.get(host.name) ?? [], box, metrics, perLine, lines),
      });
    }
    for (const span of above) rails.push(railOf('ha', span, top, rails));
    for (const span of below) rails.push(railOf('storage', span, top + height, rails));
    const bottom = top + height + bandHeight(below);
    for (const site of sites) {
      const first = hosts.findIndex((host) => site.hosts.includes(host));
      const count = hosts.filter((host) => site.hosts.includes(host)).length;
      if (count === 0) continue;
      const margin = metrics.gap / 2 - 3;
      const x = left + first * pitch - margin;
      panels.push({
        site,
        x,
        y,
        width: count * pitch - metrics.gap + 2 * margin,
        height: bottom - y,
      });
    }
    y = bottom;
  }
  return { width, height: y, isCompact, cards, rails, panels };
}

function gridOf(scene: Scene, sites: readonly SceneSite[], width: number, plain: Metrics) {
  const metrics = sites.length === 0 ? plain : { ...plain, gap: plain.gap + panel.gap };
  const { minWidth, maxWidth, gap } = metrics;
  const count = Math.max(1, scene.hosts.length);
  const fit = (space: number) => Math.max(1, Math.floor((space + gap) / (minWidth + gap)));
  const whole = width - (sites.length === 0 ? 2 : gap);
  const space = count <= fit(whole) ? whole : width - 2 * trunkMargin;
  const groups = sites.length === 0 ? [scene.hosts] : sites.map(({ hosts }) => hosts);
  const rows = rowsOf(groups, fit(space));
  const columns = Math.max(1, ...rows.map(({ length }) => length));
  const cardWidth = Math.min(maxWidth, Math.floor((space + gap) / columns - gap));
  return { metrics, rows, columns, cardWidth };
}

/** A group shares a row with others only if it fits there whole. A longer one is cut into equal rows. */
function rowsOf(groups: readonly (readonly SceneHost[])[], most: number): SceneHost[][] {
  const rows: SceneHost[][] = [];
  for (const hosts of groups) {
    const last = rows.at(-1);
    if (last !== undefined && last.length + hosts.length <= most) {
      last.push(...hosts);
      continue;
    }
    const length = Math.ceil(hosts.length / Math.ceil(hosts.length / most));
    for (let at = 0; at < hosts.length; at += length) rows.push(hosts.slice(at, at + length));
  }
  return rows;
}

/** For each partition, how far from the cards its trunk runs; null if it has one row. */
function trunksOf(partitions: Scene['ha']['partitions'], rowOf: ReadonlyMap<string, number>) {
  const spansRows = partitions.map((group) => new Set(group.map((it) => rowOf.get(it))).size > 1);
  const step = Math.min(8, (trunkMargin - 4) / Math.max(1, spansRows.filter(Boolean).length));
  let next = 0;
  return spansRows.map((spans) => (spans ? ++next * step + 2 : null));
}

interface Span {
  readonly partition: number;
  readonly ports: readonly { readonly host: string; readonly x: number }[];
  readonly trunkX: number | null;
  readonly fromX: number;
  readonly toX: number;
  readonly lane: number;
}

/** The rails of one row. Each takes the lane nearest to the cards that is free for its length. */
function spansOf(
  partitions: Scene['ha']['partitions'],
  all: Span['ports'],
  trunks: readonly (number | null)[],
): Span[] {
  const wanted = partitions.flatMap((group, partition) => {
    const ports = all.filter(({ host }) => group.includes(host));
    const trunkX = trunks[partition] ?? null;
    const xs = [...ports.map(({ x }) => x), ...(trunkX === null ? [] : [trunkX])];
    if (ports.length === 0) return [];
    return { partition, ports, trunkX, fromX: Math.min(...xs), toX: Math.max(...xs) };
  });
  const spans: Span[] = [];
  // Short rails go inside, where fewer taps cross them.
  for (const span of wanted.toSorted((a, b) => a.toX - a.fromX - (b.toX - b.fromX))) {
    const inTheWay = spans.filter(({ fromX, toX }) => fromX <= span.toX && span.fromX <= toX);
    let lane = 0;
    while (inTheWay.some((other) => other.lane === lane)) lane++;
    spans.push({ ...span, lane });
  }
  return spans;
}

function bandHeight(spans: readonly Span[]): number {
  return (Math.max(0, ...spans.map(({ lane }) => lane)) + 1) * laneHeight + 16;
}

function railOf(network: NetworkName, span: Span, edgeY: number, before: readonly Rail[]): Rail {
  const { partition, fromX, toX, trunkX } = span;
  const y = edgeY + (network === 'ha' ? -1 : 1) * ((span.lane + 1) * laneHeight + 2);
  const last = before.findLast((it) => it.network === network && it.partition === partition);
  const trunk = trunkX === null || last === undefined ? null : { x: trunkX, fromY: last.y };
  const taps = span.ports.map((port) => ({ ...port, y: edgeY }));
  return { network, partition, y, fromX, toX, taps, trunk };
}

function chipsOf(
  vms: readonly SceneVm[],
  card: Box,
  { head, chip, chipGap }: Metrics,
  perLine: number,
  lines: number,
): Pick<Card, 'chips' | 'more'> {
  const slot = (at: number): Box => ({
    x: card.x + padding + (at % perLine) * (chip + chipGap),
    y: card.y + head + Math.floor(at / perLine) * (chip + chipGap),
    width: perLine === 1 ? card.width - 2 * padding : chip,
    height: chip,
  });
  const slots = perLine * lines;
  if (vms.length <= slots) return { chips: vms.map((vm, at) => ({ ...slot(at), vm })), more: null };
  // The number takes the place of three dots, or of one name. VMs in trouble are not the ones left out.
  const shown = slots - Math.min(3, perLine);
  const sorted = vms.toSorted(
    (a, b) => Number(a.state === 'running') - Number(b.state === 'running'),
  );
  return {
    chips: sorted.slice(0, shown).map((vm, at) => ({ ...slot(at), vm })),
    more: { ...slot(shown), count: vms.length - shown },
  };
}
