// When the link to the preferred site is lost, the VMs gather there. This is the side of a host outside that site. It
// delays the eviction of the site's replicas, asks the site through the witness, and pauses the guests that the site
// promises to run. All of it is advice: without a promise, a guest stays and writes on. See
// docs/internals/protocols/site-links.md.

import type { HostId, VmId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { RunningVm } from '../../runner/api.ts';
import type { EvictionDelay } from '../../storage/api/access.ts';
import type { Handover } from '../messages.ts';
import { obstacleToLeaving } from '../stuck/obstacle.ts';
import { hasAllObjects, Reception, type SiteContext } from './reception.ts';
import type { SiteLinks } from './site-links.ts';

const askMs = 1000;
/** For how long after the earliest handover a promise is awaited. */
const lateMs = 3000;
/** How long after its question a promise may pause a guest, and keep it paused. */
const freshMs = 2500;
const validMs = 5000;
/** A lease is withheld for only this many heartbeat intervals at a time, so the guest resumes soon after an offer ends. */
const withheldIntervals = 3;

interface GatheringContext extends SiteContext {
  readonly links: SiteLinks;
  readonly preferredSite: () => string | null;
  /** Called when `handover` returns something else. */
  readonly onHandover: () => void;
}

/** From when the preferred site falls silent until it is heard again. */
interface Outage {
  readonly site: string;
  /** No further guest is offered. */
  isDecided: boolean;
  /** The guests that stay, or have been offered. */
  readonly settled: Set<VmId>;
  /** When the question was sent that the site has last answered with a promise. */
  readonly promisedAtMs: Map<VmId, number>;
  /** Why guests stay. That is announced once the link is known to be lost, because the site may have failed instead. */
  readonly stays: { readonly unit: Unit; readonly why: string }[];
  askAtMs: number;
}

interface Offer {
  readonly row: RunningVm;
  /** Until when the lease is withheld at most. */
  untilMs: number;
}

/** One guest, or those of a `together` group. */
type Unit = readonly RunningVm[];

export class Gathering implements EvictionDelay {
  readonly #context: GatheringContext;
  readonly #reception: Reception;
  readonly #offers = new Map<VmId, Offer>();
  /** Delayed evictions, by the function that ends the delay. */
  readonly #delayed = new Map<(isBack: boolean) => void, VmId>();
  #outage: Outage | null = null;
  #offeredTo: readonly HostId[] = [];

  constructor(context: GatheringContext) {
    this.#context = context;
    this.#reception = new Reception(context);
    context.storage.delayEvictions(this);
  }

  /** Guests' writes are waiting, so news about the site must be acted on at once. */
  get isUrgent(): boolean {
    return this.#delayed.size > 0;
  }

  handover(): Handover | null {
    return this.#offers.size === 0 ? null : { vms: [...this.#offers.keys()], to: this.#offeredTo };
  }

  isDelayed(vm: VmId): boolean {
    const { clock, runner } = this.#context;
    if (this.#isOnOffer(vm, clock.now())) return true;
    const site = this.#otherSite();
    if (site === null || this.#outage?.isDecided || this.#outage?.settled.has(vm)) return false;
    if (!this.#isQuiet(site) || this.#silentForMs(site) >= this.#lastChanceMs) return false;
    return runner.running().some((row) => row.vm === vm && row.state === 'running');
  }

  afterDelay(vm: VmId, proceed: (isBack: boolean) => void): void {
    const end = (isBack: boolean): void => {
      timer.cancel();
      this.#delayed.delete(end);
      proceed(isBack);
    };
    // No write depends on HA's loop.
    const timer = this.#context.clock.after(this.#lastChanceMs, () => end(false));
    this.#delayed.set(end, vm);
  }

  /** Call it at least once per heartbeat interval. */
  advance(nowMs: number): void {
    const site = this.#otherSite();
    const { storage, siteOf } = this.#context;
    if (site === null || storage.reachableHosts().some((host) => siteOf(host) === site))
      this.#outage = null;
    else if (this.#outage?.site !== site) {
      const sets = { settled: new Set<VmId>(), promisedAtMs: new Map<VmId, number>() };
      this.#outage = { site, isDecided: false, askAtMs: nowMs, stays: [], ...sets };
    }
    const outage = this.#outage;
    const units = outage === null || outage.isDecided ? [] : this.#decide(outage, nowMs);
    this.#keepOffers(nowMs);
    if (outage !== null) this.#announceStays(outage);
    if (outage !== null && nowMs >= outage.askAtMs) void this.#ask(outage, units, nowMs);
    for (const [end, vm] of [...this.#delayed])
      if (!this.isDelayed(vm)) end(site !== null && !this.#isQuiet(site));
  }

  /** A shorter loss of the link restarts no VM. By then the site has elected its master. */
  get #earliestMs(): number {
    return 2 * this.#context.timings.failAfterMs;
  }

  get #lastChanceMs(): number {
    return this.#earliestMs + lateMs;
  }

  /** The preferred site, unless this host is there. */
  #otherSite(): string | null {
    const { self, siteOf, preferredSite } = this.#context;
    const site = preferredSite();
    return site === siteOf(self) ? null : site;
  }

  #hostsAt(site: string): HostId[] {
    const { membership, siteOf } = this.#context;
    return [...membership.hosts()].filter((host) => siteOf(host) === site);
  }

  /** Infinite if this daemon has never heard the site. */
  #silentForMs(site: string): number {
    const { storage } = this.#context;
    return Math.min(...this.#hostsAt(site).map((it) => storage.silentForMs(it) ?? Infinity));
  }

  /** A request can time out before its host counts as unreachable. */
  #isQuiet(site: string): boolean {
    const { componentTimeoutMs, heartbeatIntervalMs } = this.#context.timings;
    return this.#silentForMs(site) > Math.max(componentTimeoutMs / 2, 1.2 * heartbeatIntervalMs);
  }

  #isOnOffer(vm: VmId, nowMs: number): boolean {
    return nowMs < (this.#offers.get(vm)?.untilMs ?? 0);
  }

  /** Offers the guests that have a promise when the time has come. Returns the units that are still undecided. */
  #decide(outage: Outage, nowMs: number): Unit[] {
    const { links } = this.#context;
    const { site } = outage;
    const silentForMs = this.#silentForMs(site);
    const isDue = silentForMs >= this.#earliestMs;
    const isUp = links.relaysTo(site).length > 0;
    const isLinkLost = this.#hostsAt(site).some((host) => links.seemsBeyond(host));
    const isLate = silentForMs >= this.#lastChanceMs;
    if (!isUp || (isDue && !isLinkLost) || isLate) {
      outage.isDecided = true;
      // A daemon that has just started, or has just learned of the setting, has asked nothing.
      const hasAsked = silentForMs < this.#lastChanceMs + lateMs;
      if (isLate && hasAsked && links.isLost(site))
        for (const unit of this.#units(outage))
          this.#stay(outage, unit, 'the site has not answered');
      return [];
    }
    return this.#units(outage).filter((unit) => {
      // A guest whose lease has lapsed is restarted like any other that is cut off.
      if (unit.some(({ state }) => state !== 'running')) return this.#stay(outage, unit, null);
      const obstacle = this.#obstacleOf(unit, site, nowMs);
      if (obstacle !== null) return this.#stay(outage, unit, obstacle);
      const isPromised = unit.every(({ vm }) => nowMs - promisedAtMs(outage, vm) <= freshMs);
      if (!isDue || !isPromised || !links.isLost(site)) return true;
      this.#offer(outage, unit, nowMs);
      return false;
    });
  }

  /** The guests that are not settled yet. */
  #units(outage: Outage): Unit[] {
    const rows = this.#context.runner.running();
    return this.#grouped(rows.filter(({ vm }) => !outage.settled.has(vm)));
  }

  #grouped(rows: readonly RunningVm[]): Unit[] {
    const units = Map.groupBy(rows, ({ vm }) => {
      const group = this.#context.storage.vm(vm)?.spec.together;
      return group === undefined ? vm : `group ${group}`;
    });
    return [...units.values()];
  }

  #obstacleOf(unit: Unit, site: string, nowMs: number): string | null {
    const context = this.#context;
    const { storage, links, evacuation } = context;
    // The site may not know yet of an eviction, so this host's records must agree. The relays are its voters in between.
    const beyond = new Set([...this.#hostsAt(site), ...links.relaysTo(site)]);
    const obstacles = unit.map((row) => {
      if (row.endsAtDeadline || storage.vm(row.vm)?.spec.isolationResponse === 'kill')
        return 'its guest would be killed before the site has taken it';
      if (evacuation.hasOffered(row.vm, nowMs)) return 'it was paused for a handover minutes ago';
      const isWhole = hasAllObjects(context, row.vm, beyond);
      return (
        obstacleToLeaving(context, row, nowMs) ??
        (isWhole ? null : 'the site lacks a current replica or the votes of one of its objects')
      );
    });
    const obstacle = obstacles.find((it) => it !== null) ?? null;
    return obstacle === null || unit.length === 1
      ? obstacle
      : `a VM of its group must stay (${obstacle})`;
  }

  /** `why` is null if the guests may still leave in another way. */
  #stay(outage: Outage, unit: Unit, why: string | null): false {
    for (const { vm } of unit) outage.settled.add(vm);
    if (why !== null) outage.stays.push({ unit, why });
    return false;
  }

  #announceStays({ site, stays }: Outage): void {
    const { self, links, emit } = this.#context;
    for (const { unit, why } of links.isLost(site) ? stays.splice(0) : []) {
      for (const { vm, name } of unit) {
        const text = `VM ${name} stays on ${self}, outside the preferred site ${site}: ${why}.`;
        emit('vm.notGathered', text, { id: vm, name });
      }
    }
  }

  #offer(outage: Outage, unit: Unit, nowMs: number): void {
    const { evacuation, onHandover } = this.#context;
    this.#offeredTo = this.#hostsAt(outage.site);
    for (const row of unit) {
      outage.settled.add(row.vm);
      const reason = `the link to the preferred site ${outage.site} is lost`;
      this.#offers.set(row.vm, { row, untilMs: nowMs + evacuation.announce(row, reason, nowMs) });
    }
    onHandover();
  }

  /** An offer lasts while the link is lost, and the site is up and repeats its promise. It stays listed until the guest has
   * resumed, or this host's own master would restart the paused guest. */
  #keepOffers(nowMs: number): void {
    if (this.#offers.size === 0) return;
    const { runner, storage, links, timings, onHandover } = this.#context;
    const outage = this.#outage;
    const rows = new Map(runner.running().map((row) => [row.vm, row]));
    const withheldMs = withheldIntervals * timings.heartbeatIntervalMs;
    for (const [vm, offer] of this.#offers) {
      const row = rows.get(vm)?.epoch === offer.row.epoch ? rows.get(vm) : undefined;
      const isWanted =
        outage !== null && links.isLost(outage.site) && nowMs - promisedAtMs(outage, vm) <= validMs;
      if (!isWanted) offer.untilMs = Math.min(offer.untilMs, nowMs);
      const overForMs = nowMs - offer.untilMs;
      const isSettled = overForMs > withheldMs + (row?.state === 'paused' ? resumeMs(timings) : 0);
      if (row === undefined || isSettled) {
        this.#offers.delete(vm);
        onHandover();
      } else if (overForMs < 0) storage.withhold(vm, withheldMs);
    }
  }

  async #ask(outage: Outage, undecided: readonly Unit[], askedAtMs: number): Promise<void> {
    const { self, links, scheduleTurn } = this.#context;
    const rows = [...this.#offers.values()].flatMap((it) => (askedAtMs < it.untilMs ? it.row : []));
    const paused = this.#grouped(rows);
    const units = [...paused, ...undecided];
    if (units.length === 0) return;
    const { site } = outage;
    const request = units.map((unit, index) => ({
      vms: unit.map(({ vm }) => vm),
      isPaused: index < paused.length,
    }));
    outage.askAtMs = Number.POSITIVE_INFINITY;
    const [relay] = links.relaysTo(site);
    const refusals = await this.#reception.pass({ host: self, site, units: request }, relay);
    outage.askAtMs = refusals === null ? askedAtMs + askMs / 2 : askedAtMs + askMs;
    for (const [index, unit] of refusals === null ? [] : units.entries()) {
      const refusal = refusals?.[index] ?? null;
      for (const { vm } of unit) {
        if (refusal === null) outage.promisedAtMs.set(vm, askedAtMs);
        else outage.promisedAtMs.delete(vm);
      }
      if (typeof refusal === 'string') this.#stay(outage, unit, refusal);
    }
    scheduleTurn();
  }
}

function promisedAtMs(outage: Outage, vm: VmId): number {
  return outage.promisedAtMs.get(vm) ?? Number.NEGATIVE_INFINITY;
}

/** An attempt to regain a lease can fail once, and is repeated after a pause as long. */
function resumeMs({ leaseDurationMs }: Timings): number {
  return 3 * leaseDurationMs;
}
