// Since when each dead host is down, and what has become of its VMs. Nearly all of it is read from the VMs' records and
// the history, so that a host can also tell after its own daemon has restarted. It is only shown to people.

import type { HaHostView } from '../../../ha/api.ts';
import { readRestartReason, restartKey } from '../../../model/ha/restart.ts';
import type { HostId } from '../../../model/ids.ts';
import { isDown, mayBeSplit } from '../../../model/monitoring/split.ts';
import { runnerService } from '../../../model/vm/vm.ts';
import { within } from '../../../ports/clock.ts';
import type { HostOutage, VmFate } from '../../../schema/cluster/outage.ts';
import type { ClusterHistory } from '../../cluster/history/history.ts';
import { byName } from '../../name-order.ts';
import type { HostInfo } from '../../replies.ts';
import type { VmContext } from '../../services/vm/context.ts';
import type { VmInfo } from '../../services/vm/info.ts';

/** A status waits so long for the history. A later one has the result. */
const searchMs = 500;
const searchAgainMs = 60_000;
const searchedEvents = 1000;
/** The master's clock, which dates a restart, may be behind this host's. */
const clockSlackMs = 2000;

export type Outages = ReturnType<typeof createOutages>;

export function createOutages(context: VmContext, history: Pick<ClusterHistory, 'search'>) {
  const { ha, clock, storage, upSinceMs, timings } = context;
  /** When each host was last seen, by the history. Only for hosts that this daemon has never heard. */
  let lastSeenOf = new Map<string, number>();
  let searchedAtMs = Number.NEGATIVE_INFINITY;

  async function search(): Promise<void> {
    const query = { types: ['host.failed', 'host.up'], limit: searchedEvents };
    const page = await history.search(query).catch(() => null);
    if (page === null) return;
    const lastSeen = new Map<string, number>();
    for (const { type, details = {} } of page.events.toReversed()) {
      const { host, lastSeenAt } = details;
      if (typeof host !== 'string') continue;
      if (type === 'host.failed' && typeof lastSeenAt === 'number') lastSeen.set(host, lastSeenAt);
      else lastSeen.delete(host);
    }
    lastSeenOf = lastSeen;
  }

  function outagesOf(
    down: readonly HostId[],
    vms: readonly VmInfo[],
    isUnsure: boolean,
  ): Map<HostId, HostOutage> {
    const views = ha.hosts().filter(({ host }) => down.includes(host));
    const graces = storage.graces();
    const outages = new Map(
      views.map(({ host, silentForMs }) => {
        const since =
          silentForMs === null
            ? (lastSeenOf.get(host) ?? null)
            : Math.round(clock.wallTime() - silentForMs);
        const awaits = graces.has(host) && { awaitsDaemon: true };
        const expects = storage.expectsRestart(host) && { expectsRestart: true };
        return [host, { since, ...awaits, ...expects, vms: [] as HostOutage['vms'][number][] }];
      }),
    );
    const reported = new Map(
      views.flatMap(({ host, lastRunning = [] }) => lastRunning.map(({ vm }) => [vm, host])),
    );
    const { values } = storage.getMetadata(
      runnerService,
      restartKey,
      vms.map(({ id }) => id),
    );
    const restarts = new Map(values.map(({ vm, value }) => [vm, readRestartReason(value)]));
    const waiting = new Set(ha.waiting().flatMap((it) => (it.reason === 'lock' ? [] : it.vm)));
    for (const vm of vms.toSorted(byName)) {
      if (vm.trouble === 'stuck') continue; // its host is only out of reach, and reports it through others
      const add = (from: HostId | null | undefined, isLeft: boolean): void => {
        const outage = from == null ? undefined : outages.get(from);
        if (outage === undefined) return;
        const mayRunThere = isUnsure && isLeft && !vm.accessible && !vm.grace;
        const mayGoOn = outage.expectsRestart === true && isLeft && vm.power === 'unknown';
        const fate = mayRunThere || mayGoOn ? 'unknown' : fateOf(vm, isLeft, waiting.has(vm.id));
        const host = fate === 'restarted' && vm.power !== 'off' ? vm.host : null;
        outage.vms.push({ vm: vm.id, name: vm.name, fate, host });
      };
      const lock = storage.vm(vm.id)?.lock;
      // Repair takes the lock of a VM that has been down for long. A protected VM that a user has stopped is not missed.
      const isMissed = !vm.spec.protected || vm.protection.status === 'protected';
      const lastOn = vm.power === 'off' && isMissed ? reported.get(vm.id) : undefined;
      const leftOn = lock?.use === undefined ? (lock?.holder ?? lastOn) : undefined;
      add(leftOn, true);
      const restart = restarts.get(vm.id);
      if (restart?.host == null || restart.host === leftOn) continue;
      const since = outages.get(restart.host)?.since ?? Number.POSITIVE_INFINITY;
      if (restart.at >= since - clockSlackMs) add(restart.host, false);
    }
    return outages;
  }

  return {
    /** Looks up the failures that were before this daemon's start. */
    async prepare(): Promise<void> {
      // Until then, hosts that are up have not been heard either.
      if (clock.now() - upSinceMs() < timings.failAfterMs) return;
      const isUnknown = ({ host, silentForMs }: HaHostView) =>
        silentForMs === null && !lastSeenOf.has(host);
      if (clock.now() - searchedAtMs < searchAgainMs || !ha.hosts().some(isUnknown)) return;
      searchedAtMs = clock.now();
      await within(clock, searchMs, search());
    },

    /** `vms` is asked only if a host is down. */
    addTo<Host extends HostInfo>(hosts: readonly Host[], vms: () => readonly VmInfo[]) {
      const down = hosts.filter(isDown).map(({ name }) => name);
      const outages = down.length === 0 ? null : outagesOf(down, vms(), mayBeSplit(hosts));
      return hosts.map((host) => ({ ...host, outage: outages?.get(host.name) ?? null }));
    },
  };
}

/** `isLeft`: no other host has run it since. */
function fateOf(
  { protection, power, accessible, grace }: VmInfo,
  isLeft: boolean,
  waits: boolean,
): VmFate {
  if (isLeft && grace) return 'paused';
  if (protection.status === 'protected' && protection.error !== undefined) return 'failed';
  if (waits) return 'waiting';
  if (isLeft && !accessible) return 'unknown';
  if (!isLeft && power !== 'starting' && power !== 'off') return 'restarted';
  if (protection.status !== 'unprotected') return 'restarting';
  return isLeft ? 'off' : 'restarted';
}
