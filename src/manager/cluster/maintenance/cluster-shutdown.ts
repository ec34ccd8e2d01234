// `cluster shutdown`. The order is a cluster setting, and each host that has it stops its own guests, so there is no
// coordinator that could die. While it is set, no host takes a VM. The guests stay protected, and HA starts them when
// the setting is removed: by a user, or by a host that has started again and sees that the cluster is back.

import type { HaHostView } from '../../../ha/api.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { DrainReason } from '../../../model/ha/drain.ts';
import type { SettingValues } from '../../../model/settings/settings.ts';
import { pause } from '../../../ports/clock.ts';
import type { ClusterShutdownReply } from '../../../schema/cluster/maintenance.ts';
import type { HostContext } from '../../context/host.ts';
import { isOnHaNetwork } from '../../services/vm/views.ts';
import { hostGuests } from './host-guests.ts';
import { installingHosts } from './installing.ts';
import { OrderedStop } from './ordered-stop.ts';
import type { TemporaryProtection } from './temporary-protection.ts';

export const pollIntervalMs = 250;
const defaultTimeoutMs = 180_000;
/** How long after the time limit the hosts may take to report that their guests are gone. */
const reportMs = 15_000;
/** How long the hosts that are back wait for the others, so that the VMs do not crowd onto the first. */
const stragglerWaitMs = 60_000;

export interface ShutdownRequest {
  /** Of a host: how long its guests may take to migrate. Of the cluster: how long all guests may take to stop. */
  readonly timeoutMs?: number;
  /** Of a host: up to this time, migrations go on after `timeoutMs` while they make progress. */
  readonly maxTimeoutMs?: number;
}

type Order = SettingValues['shutdown'];

export class ClusterShutdown {
  readonly #context: HostContext;
  readonly #protection: TemporaryProtection;
  /** The shutdown during which this daemon has started without guests. */
  #restartedIn: string | null = null;
  /** When this daemon has started without guests; null if it had some. */
  #bootedAtMs: number | null = null;
  /** The order that this daemon has found in its file while it had guests. Its end may not have been saved, so it is
   * obeyed only when the other hosts have had time to tell. */
  #doubted: { readonly id: string; readonly untilMs: number } | null = null;
  /** The last order that this host has learned of, and whether that was too late. */
  #learned: { readonly id: string; readonly isMissed: boolean } | null = null;
  #current: { readonly id: string; readonly stop: OrderedStop } | null = null;
  #quorateSinceMs: number | null = null;
  #isResuming = false;

  constructor(context: HostContext, protection: TemporaryProtection) {
    this.#context = context;
    this.#protection = protection;
  }

  /** Call it once the guests of an earlier daemon are adopted. If there are any, the host was not powered off. */
  daemonStarted(): void {
    const { settings, runner, clock, timings } = this.#context;
    const id = settings.get('shutdown')?.id ?? null;
    const hasGuests = runner.running().some(({ state }) => state !== 'stopping');
    this.#restartedIn = hasGuests ? null : id;
    if (hasGuests && id !== null)
      this.#doubted = { id, untilMs: clock.now() + timings.failAfterMs };
    this.#bootedAtMs = hasGuests ? null : clock.now();
  }

  drain(): DrainReason | null {
    const order = this.#context.settings.get('shutdown');
    if (order === null) return null;
    return this.#isOverHere(order) ? 'clusterStart' : 'clusterShutdown';
  }

  /** Returns whether work is left. */
  advance(): boolean {
    const { self, settings, ha, runner, clock, emit } = this.#context;
    const order = settings.get('shutdown');
    if (order === null) {
      if (this.#current !== null) emit('cluster.resumed', 'The cluster shutdown has ended');
      this.#current = null;
      this.#quorateSinceMs = null;
      return this.#protection.endAll();
    }
    if (this.#doubted?.id === order.id && clock.now() < this.#doubted.untilMs) return true;
    if (this.#current?.id !== order.id) {
      const stop = new OrderedStop(this.#context, {
        totalMs: order.timeoutMs,
        guests: () => ha.hosts().flatMap(({ running }) => running),
        prepare: (row) => this.#protection.begin(row, 'cluster'),
      });
      this.#current = { id: order.id, stop };
      const text = `The cluster is shutting down: ${self} stops its guests`;
      if (!this.#isOverHere(order)) emit('cluster.shuttingDown', text);
    }
    if (!this.#isMissed(order)) this.#current.stop.advance();
    if (!this.#isOverHere(order)) return runner.running().length > 0;
    if (this.#isClusterBack() && !this.#isResuming) void this.#resume();
    return true;
  }

  async begin({ timeoutMs = defaultTimeoutMs }: ShutdownRequest): Promise<ClusterShutdownReply> {
    const { self, settings, clock } = this.#context;
    // Each order is a new one, also during another: hosts that have restarted since that one must not end this one.
    const since = clock.wallTime();
    const id = `${self}-${since}`;
    const up = new Set(this.#up().map(({ host }) => host));
    const absent = this.#context.members().filter((host) => host !== self && !up.has(host));
    const incarnations = this.#incarnations();
    await settings.set('shutdown', { id, since, timeoutMs, absent, incarnations });
    const deadlineMs = clock.now() + timeoutMs + reportMs;
    for (;;) {
      await pause(clock, pollIntervalMs);
      const status = this.status();
      if (status.phase === 'none') {
        throw new HoldfastError('stopped', 'The cluster shutdown was cancelled');
      }
      const isConfirmed = !this.#up().some(({ host }) => status.unconfirmed.includes(host));
      if ((status.phase !== 'stopping' && isConfirmed) || clock.now() >= deadlineMs) return status;
    }
  }

  async cancel(): Promise<ClusterShutdownReply> {
    const { settings } = this.#context;
    if (settings.get('shutdown') !== null) await settings.set('shutdown', null);
    return this.status();
  }

  status(): ClusterShutdownReply {
    const { settings, ha } = this.#context;
    const order = settings.get('shutdown');
    if (order === null) return { phase: 'none', since: null, vms: [], unconfirmed: [] };
    const hosts = ha.hosts();
    const vms = hostGuests(this.#context).map(({ name, host }) => ({ name, host }));
    const isStarting = hosts.some(({ drain }) => drain === 'clusterStart');
    const installing = installingHosts(this.#context);
    return {
      phase: vms.length + installing.length > 0 ? 'stopping' : isStarting ? 'starting' : 'stopped',
      since: order.since,
      vms,
      unconfirmed: hosts
        .filter(({ drain }) => drain === undefined || drain === 'maintenance')
        .map(({ host }) => host),
      ...(installing.length > 0 && { installing }),
    };
  }

  #isOverHere(order: Order): boolean {
    return order.id === this.#restartedIn || this.#hasBootedSince(order) || this.#isMissed(order);
  }

  /** A host that could not save the order learns of it anew after its boot, and recognises it by this. */
  #hasBootedSince({ incarnations = {} }: Order): boolean {
    const { self } = this.#context;
    if (this.#bootedAtMs === null || !Object.hasOwn(incarnations, self)) return false;
    return (this.#incarnations()[self] ?? incarnations[self]) !== incarnations[self];
  }

  #incarnations(): Record<string, number> {
    const hosts = this.#context.storage.hosts().filter(({ reachable }) => reachable);
    return Object.fromEntries(
      hosts.flatMap(({ host, incarnation }) => (incarnation === null ? [] : [[host, incarnation]])),
    );
  }

  /** Whether this host was absent at the order, and has learned of it only after a boot or after its time limit. It then
   * counts as restarted, and keeps its guests. A wrong wall clock cannot mislead a host that was present. */
  #isMissed({ id, since, timeoutMs, absent = [] }: Order): boolean {
    const { self, clock } = this.#context;
    if (this.#learned?.id !== id) {
      const uptimeMs = clock.now() - (this.#bootedAtMs ?? Number.NEGATIVE_INFINITY);
      const isLate = clock.wallTime() - since > Math.min(uptimeMs, timeoutMs + reportMs);
      this.#learned = { id, isMissed: isLate && absent.includes(self) };
    }
    return this.#learned.isMissed;
  }

  #up(): HaHostView[] {
    const { ha, timings } = this.#context;
    return ha.hosts().filter((it) => isOnHaNetwork(it, timings) && it.drain !== 'shutdown');
  }

  /** True at once if all hosts have restarted. Otherwise half of the hosts must be up and half of those must have
   * restarted, so that one daemon's restart does not start the guests while the power is still failing. */
  #isClusterBack(): boolean {
    const { clock } = this.#context;
    const members = this.#context.members().length;
    const up = this.#up();
    const restarted = up.filter(({ drain }) => drain === 'clusterStart').length;
    if (restarted === members) return true;
    const isQuorate = 2 * up.length >= members && 2 * restarted >= up.length;
    this.#quorateSinceMs = isQuorate ? (this.#quorateSinceMs ?? clock.now()) : null;
    return clock.now() - (this.#quorateSinceMs ?? Infinity) >= stragglerWaitMs;
  }

  async #resume(): Promise<void> {
    const { settings, log } = this.#context;
    this.#isResuming = true;
    await settings.set('shutdown', null).catch((error: unknown) => {
      log.warn(`cannot end the cluster shutdown: ${String(error)}`);
    });
    this.#isResuming = false;
  }
}
