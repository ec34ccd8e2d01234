// Judges this host's link to the storage network, and quarantines the host while the link flaps or drops large frames.
// This is flap damping, as in routers: a few outages in a short time suppress the host until it has been quiet for a
// while. The state is in memory, so a restart of the daemon ends a quarantine.

import {
  blackHoleText,
  healthyLink,
  type LinkHealth,
  type Quarantine,
} from '../../model/link-health.ts';
import { atTick, type Timer } from '../../ports/clock.ts';
import { Outages, type OutagesOptions } from './outages.ts';
import { PathProbes, type PathProbesOptions } from './path-probes.ts';

/** This many outages within `flapWindowMs` are flapping. The quarantine lasts as long after the last one. */
const outagesForFlapping = 3;
const flapWindowMs = 600_000;
/** How long the quarantine for a black hole outlasts it. */
const blackHoleQuarantineMs = 60_000;

type LinkMonitorOptions = OutagesOptions & PathProbesOptions;

type Verdict = Omit<Quarantine, 'remainingMs'> & { readonly untilMs: number };

export class LinkMonitor {
  readonly paths: PathProbes;
  readonly #options: LinkMonitorOptions;
  readonly #outages: Outages;
  /** When this host's recent outages ended. */
  #outagesAtMs: number[] = [];
  #flapping: Verdict | null = null;
  #blackHole: Verdict | null = null;
  #timer: Timer | null = null;

  constructor(options: LinkMonitorOptions) {
    this.#options = options;
    this.paths = new PathProbes(options);
    this.#outages = new Outages(options, () => this.#countOutage());
  }

  start(): void {
    this.#poll();
  }

  stop(): void {
    this.#timer?.cancel();
  }

  excuseOutage(): void {
    this.#outages.excuse();
  }

  health(): LinkHealth {
    const quarantine = this.#quarantine(this.#options.clock.now());
    const suspects = this.paths.suspects();
    if (quarantine === null && suspects.length === 0) return healthyLink;
    const blackHoles = suspects.filter((host) => this.paths.isBlackHole(host));
    return { quarantine, blackHoles, suspects };
  }

  #quarantine(nowMs: number): Quarantine | null {
    const verdict = [this.#blackHole, this.#flapping].find((one) => one && one.untilMs > nowMs);
    if (verdict == null) return null;
    const untilMs = Math.max(verdict.untilMs, this.#flapping?.untilMs ?? 0);
    return {
      cause: verdict.cause,
      reason: verdict.reason,
      remainingMs: Math.ceil(untilMs - nowMs),
    };
  }

  #poll(): void {
    const { clock, inForce } = this.#options;
    const nowMs = clock.now();
    this.#timer = atTick(clock, inForce().heartbeatIntervalMs, () => this.#poll());
    this.#outages.poll(nowMs);
    this.paths.poll(nowMs);
    if (!this.paths.isOwnLinkFaulty()) return;
    const reason = blackHoleText(this.health().blackHoles);
    this.#blackHole = { cause: 'mtu', reason, untilMs: nowMs + blackHoleQuarantineMs };
    this.#outagesAtMs = []; // the black hole explains them
  }

  #countOutage(): void {
    const nowMs = this.#options.clock.now();
    const isFlapping = (this.#flapping?.untilMs ?? 0) > nowMs;
    const recent = [...this.#outagesAtMs.filter((atMs) => nowMs - atMs < flapWindowMs), nowMs];
    this.#outagesAtMs = recent;
    if (!isFlapping && recent.length < outagesForFlapping) return;
    const seconds = Math.ceil((nowMs - (recent[0] ?? nowMs)) / 1000);
    const often = recent.length === 1 ? 'again' : `${recent.length} times in ${seconds} s`;
    const reason = `its storage link went down ${often}`;
    this.#flapping = { cause: 'flapping', reason, untilMs: nowMs + flapWindowMs };
  }
}
