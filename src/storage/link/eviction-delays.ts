// Lets HA delay evictions. A writer evicts a replica on another host only after it has confirmed its own link, so the
// delay is put in front of that step.

import type { VmId } from '../../model/ids.ts';
import type { EvictionDelay } from '../api/access.ts';
import type { OwnLink } from './path-probes.ts';

export class EvictionDelays {
  readonly #link: OwnLink;
  #delay: EvictionDelay | null = null;

  constructor(link: OwnLink) {
    this.#link = link;
  }

  set(delay: EvictionDelay): void {
    this.#delay = delay;
  }

  /** The host's link, as the writers of this VM's disks see it. */
  linkFor(vm: VmId): OwnLink {
    const link = this.#link;
    return {
      hasPassedSince: (atMs) => this.#delay?.isDelayed(vm) !== true && link.hasPassedSince(atMs),
      confirm: (atMs, done) => {
        if (this.#delay?.isDelayed(vm) !== true) return link.confirm(atMs, done);
        this.#delay.afterDelay(vm, (isBack) => (isBack ? done(false) : link.confirm(atMs, done)));
      },
      isBlackHole: (host) => link.isBlackHole(host),
    };
  }
}
