// `holdfast ha status|disarm|arm|timing|grace|second-path|vote-retreat|preferred-site`: reads and writes the settings `disarmed`,
// `timingProfile`, `daemonGrace`, `secondPath`, `voteRetreat` and `preferredSite`. Each host acts on them by itself.

import { HoldfastError } from '../../../model/errors.ts';
import { assertKnownSite, type HostSites } from '../../../model/host-sites.ts';
import {
  daemonGraceMs,
  hasSecondPath,
  hasVoteRetreat,
  isDisarmed,
  preferredSiteOf,
  type SettingWrite,
} from '../../../model/settings/settings.ts';
import { type TimingProfile, timingProfileOf } from '../../../model/settings/timing-profile.ts';
import type { HaStatusReply } from '../../../schema/cluster/ha.ts';
import type { HostContext } from '../../context/host.ts';

export function createHaControl(context: HostContext) {
  const { ha, settings, clock } = context;
  const inForce = () => (isDisarmed(settings, clock.wallTime()) ? settings.get('disarmed') : null);

  function status(): HaStatusReply {
    const disarmed = inForce();
    return {
      armed: disarmed === null,
      disarmedSince: disarmed?.since ?? null,
      disarmedUntil: disarmed?.until ?? null,
      timingProfile: timingProfileOf(settings),
      secondPath: hasSecondPath(settings),
      graceMs: daemonGraceMs(settings),
      voteRetreat: hasVoteRetreat(settings),
      preferredSite: preferredSiteOf(settings),
      master: ha.master(),
      // An agent's copy of the wait list is some seconds old.
      waiting: ha.waiting().filter(({ reason }) => disarmed !== null || reason !== 'disarmed'),
    };
  }

  async function statusAfter(
    writing: Promise<SettingWrite>,
  ): Promise<HaStatusReply & SettingWrite> {
    const written = await writing;
    return { ...status(), ...written };
  }

  return {
    status,
    /** `forMs`: HA arms itself after this time. A repeated call replaces the expiry. */
    disarm({ forMs }: { readonly forMs?: number | undefined }) {
      const now = Math.round(clock.wallTime());
      const until = forMs === undefined ? null : now + forMs;
      return statusAfter(settings.set('disarmed', { since: inForce()?.since ?? now, until }));
    },
    arm: () => statusAfter(settings.set('disarmed', null)),
    setGrace: (ms: number) => statusAfter(settings.change('daemonGrace', () => ({ ms }))),
    setSecondPath: (isOn: boolean) => statusAfter(settings.change('secondPath', () => ({ isOn }))),
    setVoteRetreat: (isOn: boolean) =>
      statusAfter(settings.change('voteRetreat', () => ({ isOn }))),
    /** Null: no site is preferred. */
    setPreferredSite: (name: string | null) =>
      statusAfter(
        settings.change('preferredSite', () => {
          if (name === null) return null;
          assertRunsVms(context.hostSites(), name);
          return { name };
        }),
      ),
    setTimingProfile: (name: TimingProfile) =>
      statusAfter(settings.change('timingProfile', () => (name === 'default' ? null : { name }))),
  };
}

function assertRunsVms(sites: HostSites, name: string): void {
  assertKnownSite(name, sites.names);
  if (sites.hostsIn(name).length > 0) return;
  throw new HoldfastError('bad-request', `The site ${name} has only a witness, which runs no VMs`);
}
