// Feeds the history of faults with what the hosts report, and emits an event when the fault of a guest network begins
// or ends. Every host does so for every host that it hears, because the faulty one may be unable to notify anybody.

import type { HostId } from '../../model/ids.ts';
import type { LinkHealth } from '../../model/link-health.ts';
import {
  concerns,
  faultKey,
  faultsOn,
  faultText,
  type NetworkFault,
  networksOf,
} from '../../model/network/guest-networks.ts';
import type { Offer } from '../../model/vm/capabilities.ts';
import type { HaContext } from '../context.ts';
import {
  type Episode,
  FaultHistory,
  type FaultReport,
  faultLimits,
  hasLasted,
  storageLink,
} from './fault-history.ts';

const observeMs = 250;
/** How soon the VMs are read again for a faulty network that none of them used. */
const unusedPollMs = 30_000;

export class FaultWatch {
  readonly history = new FaultHistory();
  readonly #context: HaContext;
  /** The faults whose beginning was emitted, and whose end was not. */
  #announced = new Set<string>();
  readonly #unusedAtMs = new WeakMap<Episode, number>();
  #observedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: HaContext) {
    this.#context = context;
  }

  advance(nowMs: number): void {
    if (nowMs - this.#observedAtMs < observeMs) return;
    this.#observedAtMs = nowMs;
    const { self, instance, storage, runner, membership } = this.#context;
    const reports = new Map<HostId, FaultReport | null>();
    reports.set(self, reportOf(instance, runner.offer(), storage.linkHealth()));
    for (const { host, condition, beat, list } of membership.members()) {
      const isHeard = condition !== 'failed' && list !== null;
      reports.set(host, isHeard ? reportOf(list.instance, list.offer, beat?.link) : null);
    }
    this.history.observe(reports, nowMs);
    this.#announce(nowMs);
  }

  /** A fault that flaps has one pair of events. */
  #announce(nowMs: number): void {
    const { emit } = this.#context;
    const before = this.#announced;
    this.#announced = new Set();
    for (const [host, episode] of this.history.latest()) {
      const { fault, isFlapping, endedAtMs } = episode;
      if (fault === storageLink) continue;
      const key = `${faultKey(fault)} on ${host}`;
      if (before.has(key)) {
        const mayRecurMs = hasLasted(episode, nowMs) ? 0 : faultLimits.flapWindowMs;
        const isOver = endedAtMs !== null && nowMs - endedAtMs >= mayRecurMs;
        const text = isOver ? this.#endText(host, fault, key) : null;
        if (text === null) this.#announced.add(key);
        else emit('host.networkRestored', text, undefined, { host });
      } else if (endedAtMs === null && (isFlapping || hasLasted(episode, nowMs))) {
        if (!this.#isUsed(episode, fault, nowMs)) continue;
        this.#announced.add(key);
        const text = `A guest network ${isFlapping ? 'keeps failing' : 'has failed'}: ${faultText(fault, host)}.`;
        emit('host.networkFailed', text, undefined, { host });
      }
    }
  }

  /** A host also stops reporting a bridge that is gone or unfit when its last guest has left, and a VLAN that no VM uses.
   * Null: it has not been repaired. */
  #endText(host: HostId, fault: NetworkFault, key: string): string | null {
    const { self, runner, membership, storage } = this.#context;
    const offer = host === self ? runner.offer() : membership.member(host)?.list?.offer;
    const { bridge, vlan, cause } = fault;
    if (offer?.bridges.includes(bridge) !== true) return null;
    const ended = `The fault of ${key} has ended.`;
    if (vlan === undefined && cause !== 'unheard' && cause !== 'mtu') return ended;
    const cards = [...storage.vms()]
      .flatMap(({ activeSpec }) => activeSpec.nics ?? [])
      .filter((it) => networksOf([it]).some((one) => concerns(fault, one)));
    if (cards.length === 0)
      return `The fault of ${key} is no longer watched: no VM uses that network.`;
    if (cause !== 'down' && cause !== 'mtu') return ended;
    const mtu = offer.bridgeMtus?.[bridge] ?? Number.POSITIVE_INFINITY;
    const isTooSmall = cards.some((it) => 'mtu' in it && (it.mtu ?? 0) > mtu);
    return isTooSmall || (vlan && !offer.vlanBridges.includes(bridge)) ? null : ended;
  }

  #isUsed(episode: Episode, fault: NetworkFault, nowMs: number): boolean {
    if (nowMs - (this.#unusedAtMs.get(episode) ?? -unusedPollMs) < unusedPollMs) return false;
    for (const { activeSpec } of this.#context.storage.vms()) {
      if (faultsOn({ networkFaults: [fault] }, networksOf(activeSpec.nics)).length > 0) return true;
    }
    this.#unusedAtMs.set(episode, nowMs);
    return false;
  }
}

function reportOf(instance: string, offer?: Offer, link?: LinkHealth): FaultReport {
  const faults = offer?.networkFaults ?? [];
  return { instance, faults: link?.hasLostLink ? [...faults, storageLink] : faults };
}
