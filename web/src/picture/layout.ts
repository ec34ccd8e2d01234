// Lays the cluster picture out as a bus diagram. Hosts stand in rows and keep their places. Each partition is a rail:
// those of the HA network run above the hosts, those of the storage network below. Rails that would overlap take
// separate lanes, and a trunk in the margin joins the rails of a partition that spans rows.

import { type NetworkName, type Scene, type SceneHost, type SceneVm, vmsByHost } from './scene.ts';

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

export interface Layout {
  readonly width: number;
  readonly height: number;
  /** VMs are dots without names. */
  readonly isCompact: boolean;
  readonly cards: readonly Card[];
  readonly rails: readonly Rail[];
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

/** `minVms` keeps room for this many VMs on each host, so that the picture does not jump during a playback. */
export function layOut(scene: Scene, width: number, minVms = 0): Layout {
  const count = Math.max(1, scene.hosts.length);
  const roomyGrid = gridOf(count, width, roomy);
  const isCompact = roomyGrid.rows > 2;
  const metrics = isCompact ? compact : roomy;
  const { columns, rows, cardWidth } = isCompact ? gridOf(count, width, compact) : roomyGrid;
  const pitch = cardWidth + metrics.gap;
  const left = Math.round((width - columns * pitch + metrics.gap) / 2);
  const right = left + columns * pitch - metrics.gap;

  const vms = vmsByHost(scene);
  const perLine = isCompact ? Math.floor((cardWidth - 2 * padding + 3) / (compact.chip + 3)) : 1;
  const mostVms = Math.max(1, minVms, ...[...vms.values()].map(({ length }) => length));
  const lines = Math.min(metrics.maxLines, Math.ceil(mostVms / perLine));
  const height =
    metrics.head + lines * (metrics.chip + metrics.chipGap) - metrics.chipGap + padding;

  const rowOf = new Map(scene.hosts.map(({ name }, at) => [name, Math.floor(at / columns)]));
  const trunks = {
    ha: trunksOf(scene.ha.partitions, rowOf).map((it) => (it === null ? null : left - it)),
    storage: trunksOf(scene.storage.partitions, rowOf).map((it) =>
      it === null ? null : right + it,
    ),
  };
  const cards: Card[] = [];
  const rails: Rail[] = [];
  let y = 0;
  for (let row = 0; row < rows; row++) {
    const hosts = scene.hosts.slice(row * columns, (row + 1) * columns);
    const ports = hosts.map(({ name }, at) => ({
      host: name,
      x: left + at * pitch + cardWidth / 2,
    }));
    const above = spansOf(scene.ha.partitions, ports, trunks.ha);
    const below = spansOf(scene.storage.partitions, ports, trunks.storage);
    const top = y + bandHeight(above);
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
    y = top + height + bandHeight(below);
  }
  return { width, height: y, isCompact, cards, rails };
}

function gridOf(count: number, width: number, { minWidth, maxWidth, gap }: Metrics) {
  const fit = (space: number) => Math.max(1, Math.floor((space + gap) / (minWidth + gap)));
  const space = count <= fit(width - 2) ? width - 2 : width - 2 * trunkMargin;
  const rows = Math.ceil(count / fit(space));
  const columns = Math.ceil(count / rows);
  return {
    rows,
    columns,
    cardWidth: Math.min(maxWidth, Math.floor((space + gap) / columns - gap)),
  };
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
