// The daemon's pulse: tells the host's keeper that the control thread runs, and which locks are worth waiting for if it stops.

import type { Pulse } from '../../model/ha/keeper.ts';
import { type ClusterSettings, daemonGraceMs } from '../../model/settings/settings.ts';
import { timingsInForce } from '../../model/settings/timing-profile.ts';
import type { Environment } from '../../peer/environment.ts';
import { atTick, type Timer } from '../../ports/clock.ts';
import type { Jobs } from '../../ports/jobs.ts';
import type { Keepers } from '../../ports/keepers.ts';
import type { Runner } from '../../runner/api.ts';
import type { Store } from '../../storage/store.ts';

const minHungAfterMs = 20_000;

interface PulseParts extends Pick<Environment, 'clock' | 'timings' | 'members'> {
  readonly settings: Pick<ClusterSettings, 'get'>;
  readonly storage: Pick<Store, 'leaseStanding' | 'isLeaseVoter'>;
  /** The pulse writes it; see `RunnerContext.lastStall`. */
  readonly lastStall: { regainByMs: number };
}

type Guests = Pick<Runner, 'running' | 'guest' | 'onChange'>;

/** Call it once the guests of an earlier daemon are adopted: the keeper drops the locks that a pulse does not list. */
export function startPulse(keepers: Keepers, parts: PulseParts, guests: Guests): Timer {
  const { clock, timings, settings } = parts;
  let timer: Timer | null = null;
  let isDue = false;
  let beatAtMs = clock.now();
  const beat = (): void => {
    timer = atTick(clock, timingsInForce(timings, settings).heartbeatIntervalMs, beat);
    const pulse = pulseOf(parts, guests);
    if (pulse.graceMs > 0 && clock.now() - beatAtMs > pulse.silentAfterMs)
      parts.lastStall.regainByMs = clock.now() + pulse.regainMs;
    beatAtMs = clock.now();
    keepers.pulse(pulse);
  };
  guests.onChange(() => {
    if (isDue) return;
    isDue = true;
    clock.defer(() => {
      isDue = false;
      if (timer !== null) keepers.pulse(pulseOf(parts, guests));
    });
  });
  beat();
  return {
    cancel() {
      timer?.cancel();
      timer = null;
    },
  };
}

/** Whether ending the daemon is a cure that costs no guest. After a crash loop it has proved not to be one. */
export function hasGrace(
  { keepers }: { readonly keepers?: Keepers | undefined },
  parts: Pick<PulseParts, 'settings'> & { readonly jobs: Pick<Jobs, 'skipsOptionalWork'> },
): boolean {
  return (
    keepers !== undefined && !parts.jobs.skipsOptionalWork && daemonGraceMs(parts.settings) > 0
  );
}

function pulseOf(parts: PulseParts, guests: Guests): Pulse {
  const { timings, settings, members, storage } = parts;
  const { heartbeatIntervalMs, leaseDurationMs } = timingsInForce(timings, settings);
  const graceMs = daemonGraceMs(settings);
  const locks = graceMs === 0 ? [] : intactLocks(parts, guests);
  return {
    locks,
    voters: locks.length === 0 ? [] : members().filter((host) => storage.isLeaseVoter(host)),
    graceMs,
    leaseMs: leaseDurationMs,
    silentAfterMs: 2 * heartbeatIntervalMs,
    hungAfterMs: Math.max(minHungAfterMs, 2 * timings.leaseDurationMs),
    regainMs: 3 * timings.leaseDurationMs,
  };
}

function intactLocks({ storage }: PulseParts, guests: Guests): Pulse['locks'] {
  return guests.running().flatMap(({ vm, epoch, state, endsAtDeadline }) => {
    const guest = guests.guest(vm);
    const isUp = state === 'running' || state === 'paused';
    if (!isUp || guest === null || guest.state === 'exited' || endsAtDeadline === true) return [];
    const lease = storage.leaseStanding(vm);
    return lease === null ? [] : [[vm, epoch, lease] as const];
  });
}
