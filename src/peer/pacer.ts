// Decides which hosts get a heartbeat in which round, so that a large cluster needs no full mesh. Two observers exchange
// heartbeats with every host, and report whom they hear. Pairs that have nothing to do with each other rely on these
// reports and beat rarely. A host for which no report vouches is probed directly, before its timeout. There is one pacer
// for each network. See docs/internals/protocols/heartbeats.md.

import type { HostId } from '../model/ids.ts';
import { crc32 } from '../model/primitives/crc32.ts';
import type { FailoverTimings } from '../model/settings/timing-profile.ts';
import type { Clock, Timer } from '../ports/clock.ts';
import type { Peer } from './api.ts';

/** Clusters up to this size keep the full mesh. */
export const largestMesh = 12;
const observerCount = 2;
// These count heartbeat intervals.
/** Between two heartbeats of a slow pair. */
const slowIntervals = 20;
/** Silence after which an observer no longer vouches for a host. */
const lateIntervals = 1.5;
/** Silence after which a host is probed. */
const probeIntervals = 2;
/** How long a replaced observer is kept, while its successor gets to hear all hosts. */
const handOverIntervals = 4;

const never = Number.NEGATIVE_INFINITY;

/** The pacer's part of a heartbeat. A host whose heartbeats lack it gets every heartbeat, and must send every one. */
export interface Pace {
  /** Only hosts with equal timings form a slow pair. */
  readonly timings: string;
  /** Until its next heartbeat, the sender wants one in each round; with `reports`, as from an observer. */
  readonly wants?: 'beats' | 'reports';
  /** The sender wants a heartbeat at once. */
  readonly isProbe?: true;
  readonly report?: Report;
}

interface Report {
  /** Checksum of the members' names, in the order of the observers. */
  readonly roster: number;
  /** For each member in that order, how long it has been silent; 0 or absent: it is on time. */
  readonly silentMs: readonly number[];
}

/** What is known of another host from the current session with it. */
interface Pair {
  readonly host: HostId;
  /** From its last heartbeat; null if the pair cannot be slow. */
  theirs: Pace | null;
  ours: Pace['wants'];
  receivedAtMs: number;
  /** Its last sign of life, direct or reported. */
  heardAtMs: number;
  /** No later report can take `heardAtMs` back beyond this. */
  sureAtMs: number;
  /** Reports count up to this time. Only the host's own heartbeat moves it forward. */
  trustedUntilMs: number;
  observerUntilMs: number;
  probedAtMs: number;
  isProbeDue: boolean;
}

export interface PacerOptions {
  readonly peer: Pick<Peer, 'self' | 'onSession' | 'awaited' | 'vouch'>;
  readonly clock: Clock;
  readonly inForce: () => FailoverTimings;
  /** Which of the members, by descending names, observe. It differs by network, to spread their work. */
  readonly observers: 'first' | 'next';
  /** A host that hears all others anyway, and so is the first choice as an observer. */
  readonly hub?: () => HostId | null;
  /** The hosts with which this one needs the full rate. */
  readonly partners: () => Iterable<HostId>;
  /** Sends these hosts a heartbeat now. */
  readonly beat: (hosts: readonly HostId[]) => void;
  /** A report has changed the time of the host's last sign of life, possibly to an earlier one. */
  readonly onHeard: (host: HostId, atMs: number) => void;
}

export class Pacer {
  readonly #options: PacerOptions;
  readonly #pairs = new Map<HostId, Pair>();
  /** The last report of each observer. */
  readonly #reports = new Map<HostId, Report & { readonly atMs: number }>();
  #members: readonly HostId[] = [];
  /** The members and this host, in the order in which they become observers. */
  #roster: readonly HostId[] = [];
  #checksum = 0;
  /** Null while this host keeps the full mesh. */
  #timings: string | null = null;
  #round = 0;
  #timer: Timer | null = null;

  constructor(options: PacerOptions) {
    this.#options = options;
    options.peer.onSession((host) => this.#pairs.delete(host));
    options.peer.vouch((host) => {
      const pair = this.#pairs.get(host);
      return pair !== undefined && pair.heardAtMs > pair.receivedAtMs
        ? options.clock.now() - pair.heardAtMs
        : Number.POSITIVE_INFINITY;
    });
  }

  get isActive(): boolean {
    return this.#timings !== null;
  }

  stop(): void {
    this.#timings = null;
    this.#pairs.clear();
    this.#timer?.cancel();
  }

  /** Call it at least once per interval. Returns those of the members that are due a heartbeat. */
  round(members: readonly HostId[]): readonly HostId[] {
    const { peer, clock, partners } = this.#options;
    this.#configure(members);
    if (!this.isActive) return members;
    const nowMs = clock.now();
    const isObserver = this.#chooseObservers(nowMs);
    const needed = new Set([...partners(), ...peer.awaited()]);
    this.#round += 1;
    const due = members.filter((host, index) => {
      const pair = this.#pairs.get(host);
      if (pair === undefined || pair.theirs === null) return true;
      const wasWanted = pair.ours !== undefined;
      if (nowMs < pair.observerUntilMs) pair.ours = 'reports';
      else pair.ours = isObserver || needed.has(host) ? 'beats' : undefined;
      if (pair.ours !== undefined) pair.trustedUntilMs = Math.min(pair.trustedUntilMs, nowMs);
      // The answer bridges the time until the first regular heartbeat, or lets reports count again.
      if (wasWanted !== (pair.ours !== undefined)) pair.isProbeDue = true;
      const isFast = wasWanted || pair.ours !== undefined || pair.theirs.wants !== undefined;
      return isFast || (this.#round + index) % slowIntervals === 0;
    });
    this.#scheduleProbes(nowMs);
    return due;
  }

  /** Whether heartbeats to this host are rare. */
  isSlow(host: HostId): boolean {
    const pair = this.#pairs.get(host);
    return pair?.theirs != null && pair.ours === undefined && pair.theirs.wants === undefined;
  }

  /** Adds the pacer's part to a heartbeat, and calls `send` for each group of hosts that get the same. */
  send<Beat extends { readonly pace?: Pace }>(
    hosts: Iterable<HostId>,
    beat: Beat,
    send: (hosts: Iterable<HostId>, beat: Beat) => void,
  ): void {
    const timings = this.#timings;
    if (timings === null) return send(hosts, beat);
    const groups: { hosts: HostId[]; pace: Pace }[] = [];
    for (const host of hosts) {
      const pair = this.#pairs.get(host);
      const wants = pair?.ours;
      const isProbe = pair?.isProbeDue ?? host !== this.#options.peer.self;
      const hasReport = pair?.theirs?.wants === 'reports';
      if (pair !== undefined) pair.isProbeDue = false;
      const group = groups.find(
        ({ pace }) =>
          pace.wants === wants && 'isProbe' in pace === isProbe && 'report' in pace === hasReport,
      );
      if (group !== undefined) {
        group.hosts.push(host);
        continue;
      }
      const pace: Pace = {
        timings,
        ...(wants && { wants }),
        ...(isProbe && { isProbe }),
        ...(hasReport && { report: this.#report() }),
      };
      groups.push({ hosts: [host], pace });
    }
    for (const group of groups) send(group.hosts, { ...beat, pace: group.pace });
  }

  /** Call it for each heartbeat, after that has been taken in. */
  received(from: HostId, pace: Pace | undefined): void {
    const { peer, clock, inForce, beat } = this.#options;
    if (!this.isActive) return pace?.isProbe === true ? beat([from]) : undefined;
    if (from === peer.self) return;
    const nowMs = clock.now();
    const pair = this.#pairs.get(from) ?? this.#addPair(from);
    const wasSlow = this.isSlow(from);
    pair.theirs = pace?.timings === this.#timings ? pace : null;
    pair.receivedAtMs = nowMs;
    pair.heardAtMs = nowMs;
    const mayPause = pair.theirs !== null && pair.ours === undefined;
    pair.trustedUntilMs = nowMs + (mayPause ? slowIntervals * inForce().heartbeatIntervalMs : 0);
    const report = pair.theirs?.report;
    if (report?.roster === this.#checksum) this.#takeReport(from, report, nowMs);
    else this.#reports.delete(from);
    // Two probes that cross answer each other.
    const hasCrossed = nowMs - pair.probedAtMs < inForce().heartbeatIntervalMs / 2;
    if ((pace?.isProbe === true && !hasCrossed) || (wasSlow && pair.theirs === null)) beat([from]);
  }

  #addPair(host: HostId): Pair {
    const pair: Pair = {
      host,
      theirs: null,
      ours: undefined,
      receivedAtMs: never,
      heardAtMs: never,
      sureAtMs: never,
      trustedUntilMs: never,
      observerUntilMs: never,
      probedAtMs: never,
      isProbeDue: false,
    };
    this.#pairs.set(host, pair);
    return pair;
  }

  #configure(members: readonly HostId[]): void {
    const { peer, inForce, observers } = this.#options;
    const known = this.#members;
    if (members.length !== known.length || members.some((host, index) => host !== known[index])) {
      const sorted = [...new Set([peer.self, ...members])].sort().reverse();
      if (observers === 'next') sorted.push(...sorted.splice(0, observerCount));
      this.#members = members;
      this.#roster = sorted;
      this.#checksum = crc32(new TextEncoder().encode(this.#roster.join()));
      this.#reports.clear();
      if (!this.isActive) this.#round = this.#roster.indexOf(peer.self); // spreads the slow heartbeats
    }
    const { heartbeatIntervalMs, suspectAfterMs, leaseDurationMs } = inForce();
    const hasTimeToProbe = suspectAfterMs >= (probeIntervals + 1) * heartbeatIntervalMs;
    const timings =
      this.#roster.length > largestMesh && hasTimeToProbe
        ? `${heartbeatIntervalMs}/${suspectAfterMs}/${leaseDurationMs}`
        : null;
    if (timings === this.#timings) return;
    this.#timings = timings;
    this.#pairs.clear();
  }

  /** Takes the first hosts that this one hears. Returns whether any host has chosen this one. */
  #chooseObservers(nowMs: number): boolean {
    const { heartbeatIntervalMs, suspectAfterMs } = this.#options.inForce();
    let missing = observerCount;
    let isChosen = false;
    const hub = this.#options.hub?.() ?? null;
    const order =
      hub === null ? this.#roster : [hub, ...this.#roster.filter((host) => host !== hub)];
    for (const host of order) {
      const pair = this.#pairs.get(host);
      if (host === this.#options.peer.self) missing -= 1;
      if (pair?.theirs == null || nowMs - pair.heardAtMs >= suspectAfterMs) continue;
      if (missing > 0) pair.observerUntilMs = nowMs + handOverIntervals * heartbeatIntervalMs;
      missing -= 1;
      isChosen ||= pair.theirs.wants === 'reports';
    }
    return isChosen;
  }

  /** Only this host's own evidence goes into it, so no reports can keep each other alive. */
  #report(): Report {
    const { peer, clock, inForce } = this.#options;
    const { heartbeatIntervalMs, suspectAfterMs } = inForce();
    const nowMs = clock.now();
    const silentMs = this.#roster.map((host) => {
      const ms = host === peer.self ? 0 : nowMs - (this.#pairs.get(host)?.receivedAtMs ?? never);
      return ms <= lateIntervals * heartbeatIntervalMs
        ? 0
        : Math.ceil(Math.min(ms, suspectAfterMs));
    });
    while (silentMs.at(-1) === 0) silentMs.pop();
    return { roster: this.#checksum, silentMs };
  }

  #takeReport(from: HostId, { roster, silentMs }: Report, nowMs: number): void {
    const { inForce, onHeard } = this.#options;
    const { heartbeatIntervalMs, suspectAfterMs } = inForce();
    this.#reports.set(from, { roster, silentMs, atMs: nowMs });
    const reports = [...this.#reports.values()];
    this.#roster.forEach((host, index) => {
      const pair = this.#pairs.get(host);
      // A host that has timed out returns only with a heartbeat of its own.
      if (pair === undefined || nowMs - pair.heardAtMs >= suspectAfterMs) return;
      const atMostMs = silentMs[index] || lateIntervals * heartbeatIntervalMs;
      if (atMostMs < suspectAfterMs) pair.sureAtMs = Math.max(pair.sureAtMs, nowMs - atMostMs);
      let vouchedAtMs = pair.sureAtMs;
      for (const report of reports) {
        if (!report.silentMs[index]) vouchedAtMs = Math.max(vouchedAtMs, report.atMs);
      }
      const heardAtMs = Math.max(pair.receivedAtMs, Math.min(vouchedAtMs, pair.trustedUntilMs));
      if (heardAtMs === pair.heardAtMs) return;
      pair.heardAtMs = heardAtMs;
      onHeard(host, heardAtMs);
    });
    if (this.#timer !== null || silentMs.length > 0) this.#scheduleProbes(nowMs);
  }

  #scheduleProbes(nowMs: number): void {
    const { clock, inForce } = this.#options;
    const { heartbeatIntervalMs } = inForce();
    let dueMs = Number.POSITIVE_INFINITY;
    for (const pair of this.#pairs.values()) {
      dueMs = Math.min(dueMs, probeDueMs(pair, heartbeatIntervalMs));
    }
    this.#timer?.cancel();
    this.#timer = null;
    if (dueMs - nowMs > heartbeatIntervalMs) return; // the next round comes first
    // Deferred: if this daemon itself is late, the reports wait in its sockets.
    this.#timer = clock.after(Math.max(1, dueMs - nowMs), () => clock.defer(() => this.#probe()));
  }

  #probe(): void {
    const { clock, inForce, beat } = this.#options;
    const nowMs = clock.now();
    const { heartbeatIntervalMs } = inForce();
    const due = [...this.#pairs.values()].filter(
      (pair) => probeDueMs(pair, heartbeatIntervalMs) <= nowMs,
    );
    for (const pair of due) {
      pair.isProbeDue = true;
      pair.probedAtMs = nowMs;
      pair.trustedUntilMs = Math.min(pair.trustedUntilMs, nowMs);
    }
    if (due.length > 0) beat(due.map(({ host }) => host));
    this.#scheduleProbes(nowMs);
  }
}

function probeDueMs(pair: Pair, intervalMs: number): number {
  if (pair.theirs === null || pair.ours !== undefined) return Number.POSITIVE_INFINITY;
  return Math.max(pair.heardAtMs, pair.probedAtMs) + probeIntervals * intervalMs;
}
