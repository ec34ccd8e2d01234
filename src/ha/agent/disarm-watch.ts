// Tracks whether HA is disarmed, and what had failed by then: a failover that was under way is finished, even by a later
// master. Every host does this, because any may become the master.

import { disarmedText } from '../../model/ha/disarm.ts';
import type { HostId } from '../../model/ids.ts';
import { isDisarmed } from '../../model/settings/settings.ts';
import type { HaContext } from '../context.ts';
import type { Disarm } from '../failover/io.ts';

/** A host that learns of a disarm later than this cannot tell which hosts had failed before it. */
const recentMs = 10_000;

export class DisarmWatch {
  readonly #context: HaContext;
  #disarm: (Disarm & { readonly failedHosts: Set<HostId> }) | null = null;
  #until: number | null = null;

  constructor(context: HaContext) {
    this.#context = context;
  }

  /** As of the last `advance`; null: HA is armed. */
  get current(): Disarm | null {
    return this.#disarm;
  }

  /** Call it at the start of each turn. */
  advance(nowMs: number): void {
    const { settings, clock, members, emit } = this.#context;
    const setting = settings.get('disarmed');
    if (setting === null || !isDisarmed(settings, clock.wallTime())) {
      if (this.#disarm === null) return;
      this.#disarm = null;
      return emit('ha.armed', `HA is armed${setting === null ? '' : ': the disarm has expired'}.`);
    }
    if (this.#disarm === null || this.#until !== setting.until) {
      emit('ha.disarmed', `${disarmedText(setting.until, clock.wallTime())}.`);
    }
    this.#until = setting.until;
    if (this.#disarm === null) {
      const isRecent = clock.wallTime() - setting.since < recentMs;
      const failed = isRecent ? members().filter((host) => this.#hasFailed(host)) : [];
      this.#disarm = { sinceMs: nowMs, failedHosts: new Set(failed) };
    }
    const { failedHosts } = this.#disarm;
    for (const host of failedHosts) if (!this.#hasFailed(host)) failedHosts.delete(host);
  }

  #hasFailed(host: HostId): boolean {
    const member = this.#context.membership.member(host);
    return member?.condition === 'failed' && member.lastHeartbeatAtMs !== null;
  }
}
