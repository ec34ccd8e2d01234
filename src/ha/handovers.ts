// Wires up the three reasons for which a host pauses a guest so that another host restarts it: its own storage link is
// faulty (`quarantine/`), the guest waits for a disk (`stuck/`), or the link to the preferred site is lost (`sites/`).

import type { HostId, VmId } from '../model/ids.ts';
import { preferredSiteOf } from '../model/settings/settings.ts';
import type { HeartbeatSender } from './membership/heartbeat-sender.ts';
import { Evacuation } from './quarantine/evacuation.ts';
import { quarantineEvents } from './quarantine/quarantine-events.ts';
import { Gathering } from './sites/gathering.ts';
import type { SiteLinks } from './sites/site-links.ts';
import { peerFor, type StuckContext } from './stuck/context.ts';
import { StuckGuests } from './stuck/stuck-guests.ts';

interface HandoversOptions extends Omit<StuckContext, 'evacuation'> {
  readonly heartbeats: HeartbeatSender;
  readonly links: SiteLinks;
  readonly master: () => HostId | null;
  readonly isProtected: (vm: VmId) => boolean;
  /** Called when other guests are on offer to the preferred site. */
  readonly onHandover: () => void;
}

export class Handovers {
  readonly evacuation: Evacuation;
  readonly stuck: StuckGuests;
  readonly gathering: Gathering;
  readonly #options: HandoversOptions;
  readonly #noteQuarantine: ReturnType<typeof quarantineEvents>;

  constructor(options: HandoversOptions) {
    const { clock, timings, settings, membership, heartbeats, targets } = options;
    this.#options = options;
    this.#noteQuarantine = quarantineEvents(options.emit);
    this.evacuation = new Evacuation({
      ...options,
      leaseDurationMs: timings.leaseDurationMs,
      targets: () => {
        const master = options.master();
        return master === null ? [] : targets.list(clock.now(), master);
      },
      peerFor: (host) => peerFor(options, host),
      rules: (vms) => targets.rules(vms, clock.now()),
    });
    const context = { ...options, evacuation: this.evacuation };
    this.stuck = new StuckGuests(context);
    this.gathering = new Gathering({
      ...context,
      siteOf: (host) => membership.sites().siteOf(host),
      preferredSite: () => preferredSiteOf(settings),
      onHandover: () => {
        heartbeats.setHandover(this.gathering.handover());
        options.onHandover();
      },
    });
  }

  /** Call it before each heartbeat, which carries the health of this host's link. */
  review(nowMs: number): void {
    const { self, storage, membership, heartbeats, isArmed } = this.#options;
    const link = storage.linkHealth();
    heartbeats.setLinkHealth(link);
    this.#noteQuarantine(self, link.quarantine);
    for (const { host, beat } of membership.members())
      this.#noteQuarantine(host, beat?.link?.quarantine ?? null);
    this.evacuation.advance(link.quarantine, isArmed(), nowMs);
    this.stuck.advance(nowMs);
  }
}
