// `holdfast ha status|disarm|arm|timing`: reads and writes the settings `disarmed` and `timingProfile`. Each host acts
// on them by itself.

import type { Waiting } from '../../ha/api.ts';
import type { HostId } from '../../model/ids.ts';
import {
  isDisarmed,
  type SettingValues,
  type SettingWrite,
} from '../../model/settings/settings.ts';
import { type TimingProfile, timingProfileOf } from '../../model/settings/timing-profile.ts';
import type { HostContext } from '../context/host.ts';

export interface HaStatus {
  readonly armed: boolean;
  /** Milliseconds since 1970; null while HA is armed. */
  readonly disarmedSince: number | null;
  /** Null if there is no expiry. */
  readonly disarmedUntil: number | null;
  readonly timingProfile: TimingProfile;
  readonly master: HostId | null;
  readonly waiting: readonly Waiting[];
}

export function createHaControl(context: HostContext) {
  const { ha, settings, upgrade, clock } = context;
  const inForce = () => (isDisarmed(settings, clock.wallTime()) ? settings.get('disarmed') : null);

  function status(): HaStatus {
    const disarmed = inForce();
    return {
      armed: disarmed === null,
      disarmedSince: disarmed?.since ?? null,
      disarmedUntil: disarmed?.until ?? null,
      timingProfile: timingProfileOf(settings),
      master: ha.master(),
      // An agent's copy of the wait list is some seconds old.
      waiting: ha.waiting().filter(({ reason }) => disarmed !== null || reason !== 'disarmed'),
    };
  }

  async function write(value: SettingValues['disarmed'] | null): Promise<HaStatus & SettingWrite> {
    upgrade.require('Disarming HA');
    const written = await settings.set('disarmed', value);
    return { ...status(), ...written };
  }

  return {
    status,
    /** `forMs`: HA arms itself after this time. A repeated call replaces the expiry. */
    disarm({ forMs }: { readonly forMs?: number | undefined }) {
      const now = Math.round(clock.wallTime());
      const until = forMs === undefined ? null : now + forMs;
      return write({ since: inForce()?.since ?? now, until });
    },
    arm: () => write(null),
    async setTimingProfile(name: TimingProfile) {
      upgrade.require('A timing profile');
      const written = await settings.set('timingProfile', name === 'default' ? null : { name });
      return { ...status(), ...written };
    },
  };
}
