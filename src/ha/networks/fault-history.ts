// When the hosts' guest networks and storage links were faulty. Every host keeps this record of all hosts, so a new
// master knows as much as the last. See docs/internals/protocols/moves.md, "Leaving a faulty network".

import type { HostId } from '../../model/ids.ts';
import {
  concerns,
  faultKey,
  type GuestNetwork,
  type NetworkFault,
} from '../../model/network/guest-networks.ts';

export const faultLimits = {
  /** How long a fault must last, and not spread to a further host, before VMs leave. */
  delayMs: 5000,
  /** A fault flaps if it has ended before its delay this many times within `flapWindowMs`. */
  flaps: 2,
  flapWindowMs: 120_000,
  flappingDelayMs: 60_000,
  /** How long a daemon must have run before its silence counts: its probes take up to 8 s to find a fault. */
  probedMs: 10_000,
  /** How long a network must have worked since its last fault. It doubles with each further fault. */
  steadyMs: 60_000,
  /** The most that a VM which is cut off waits for that. */
  maxSteadyMs: 300_000,
  /** A migration that is optional waits this many times as long. */
  optionalFactor: 5,
  keptMs: 3_600_000,
  /** For each network of a host. */
  episodesKept: 8,
} as const;

export const storageLink = 'storage link';
/** Something of a host that a VM depends on. */
export type Path = GuestNetwork | typeof storageLink;
type Fault = NetworkFault | typeof storageLink;

/** What a host reports now. */
export interface FaultReport {
  /** Identifies the run of its daemon. */
  readonly instance: string;
  readonly faults: readonly Fault[];
}

/** A time for which a fault was reported without interruption. */
export interface Episode {
  fault: Fault;
  readonly sinceMs: number;
  readonly isFlapping: boolean;
  endedAtMs: number | null;
}

interface HostRecord {
  /** Null while it is not heard. */
  daemon: { readonly instance: string; readonly sinceMs: number } | null;
  /** By `keyOf`, the latest last. No list is empty. */
  readonly episodes: Map<string, Episode[]>;
}

const keyOf = (fault: Fault): string => (fault === storageLink ? fault : faultKey(fault));

const delayOf = ({ isFlapping }: Episode): number =>
  isFlapping ? faultLimits.flappingDelayMs : faultLimits.delayMs;

export function hasLasted(episode: Episode, nowMs: number): boolean {
  return (episode.endedAtMs ?? nowMs) - episode.sinceMs >= delayOf(episode);
}

export class FaultHistory {
  readonly #hosts = new Map<HostId, HostRecord>();

  /** Takes all members of the cluster. The report of one that is not heard is null, and its faults stay as they were. */
  observe(reports: ReadonlyMap<HostId, FaultReport | null>, nowMs: number): void {
    for (const host of this.#hosts.keys()) if (!reports.has(host)) this.#hosts.delete(host);
    for (const [host, report] of reports) {
      const record = this.#hosts.getOrInsert(host, { daemon: null, episodes: new Map() });
      if (report === null) record.daemon = null;
      else update(record, report, nowMs);
    }
  }

  /** The latest episode of each fault that each host has had. */
  latest(): (readonly [HostId, Episode])[] {
    return [...this.#hosts].flatMap(([host, { episodes }]) =>
      [...episodes.values()].map((list) => [host, list.at(-1) as Episode] as const),
    );
  }

  /** Whether any host has a fault now. */
  hasAny(): boolean {
    return this.latest().some(([, { endedAtMs }]) => endedAtMs === null);
  }

  /** Whether VMs should leave the host for this path. */
  isDue(host: HostId, path: Path, nowMs: number): boolean {
    const open = (of: HostId) => this.#episodes(of, path).filter((it) => it.endedAtMs === null);
    if (!open(host).some((it) => hasLasted(it, nowMs))) return false;
    // A switch that goes down may take its ports down one by one.
    const isSpreading = (it: Episode): boolean => !it.isFlapping && !hasLasted(it, nowMs);
    return [...this.#hosts.keys()].every((it) => it === host || !open(it).some(isSpreading));
  }

  isFlapping(host: HostId, path: Path): boolean {
    return this.#episodes(host, path).some((it) => it.endedAtMs === null && it.isFlapping);
  }

  /** Whether the host has been heard for long enough to have reported its faults. */
  isProbed(host: HostId, nowMs: number): boolean {
    return nowMs - (this.#hosts.get(host)?.daemon?.sinceMs ?? nowMs) >= faultLimits.probedMs;
  }

  /** Whether the path has worked on the host for long enough to migrate a VM there. */
  isSteady(host: HostId, path: Path, need: 'urgent' | 'optional', nowMs: number): boolean {
    const episodes = this.#episodes(host, path);
    if (episodes.length === 0) return true;
    const { steadyMs, maxSteadyMs, optionalFactor } = faultLimits;
    const grownMs = steadyMs * 2 ** (episodes.length - 1);
    const waitMs = need === 'urgent' ? Math.min(grownMs, maxSteadyMs) : grownMs * optionalFactor;
    return episodes.every(({ endedAtMs }) => endedAtMs !== null && nowMs - endedAtMs >= waitMs);
  }

  #episodes(host: HostId, path: Path): Episode[] {
    const cuts = ({ fault }: Episode): boolean =>
      fault === storageLink || path === storageLink ? fault === path : concerns(fault, path);
    return [...(this.#hosts.get(host)?.episodes.values() ?? [])].flat().filter(cuts);
  }
}

function update(record: HostRecord, { instance, faults }: FaultReport, nowMs: number): void {
  const { episodes } = record;
  if (record.daemon?.instance !== instance) record.daemon = { instance, sinceMs: nowMs };
  if (faults.length + episodes.size === 0) return;
  const reported = new Map(faults.map((fault) => [keyOf(fault), fault]));
  for (const [key, list] of episodes) {
    if (!reported.has(key)) (list.at(-1) as Episode).endedAtMs ??= nowMs;
    if (nowMs - (list[0]?.endedAtMs ?? nowMs) >= faultLimits.keptMs) list.shift();
    if (list.length === 0) episodes.delete(key);
  }
  for (const [key, fault] of reported) {
    const list = episodes.get(key) ?? [];
    const last = list.at(-1);
    if (last?.endedAtMs === null) {
      last.fault = fault; // its cause may have changed
      continue;
    }
    const flaps = list.filter(
      (it) => !hasLasted(it, nowMs) && nowMs - (it.endedAtMs ?? nowMs) < faultLimits.flapWindowMs,
    );
    const isFlapping = flaps.length >= faultLimits.flaps;
    const begun = { fault, sinceMs: nowMs, isFlapping, endedAtMs: null };
    episodes.set(key, [...list, begun].slice(-faultLimits.episodesKept));
  }
}
