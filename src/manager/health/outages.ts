// Since when each dead host is down, and what has become of its VMs. All of it is read from the VMs' records and the
// history, so every host gives the same answer, also after its own daemon has restarted. It is only shown to people.

import { readRestartReason, restartKey } from '../../model/ha/restart.ts';
import type { HostId } from '../../model/ids.ts';
import { isDown } from '../../model/monitoring/split.ts';
import { runnerService } from '../../model/vm/vm.ts';
import { within } from '../../ports/clock.ts';
import type { HostOutage, VmFate } from '../../schema/cluster/outage.ts';
import type { VmContext } from '../context/vm.ts';
import type { ClusterHistory } from '../history/history.ts';
import { byName } from '../name-order.ts';
import type { HostInfo } from '../replies.ts';
import type { VmInfo } from '../vm/info.ts';

/** A status waits so long for the history. A later one has the result. */
const searchMs = 500;
const searchedEvents = 1000;
/** The master's clock, which dates a restart, may be behind this host's. */
const clockSlackMs = 2000;

export class Outages {
  readonly #context: VmContext;
  readonly #history: Pick<ClusterHistory, 'search'>;
  /** For hosts that this daemon has never heard. */
  readonly #lastSeen = new Map<HostId, { at: number | null; search: Promise<unknown> }>();

  constructor(context: VmContext, history: Pick<ClusterHistory, 'search'>) {
    this.#context = context;
    this.#history = history;
  }

  /** Looks up the failures that were before this daemon's start. Each is looked up once. */
  async prepare(): Promise<void> {
    const { ha, clock, upSinceMs, timings } = this.#context;
    // Until then, hosts that are up have not been heard either.
    if (clock.now() - upSinceMs() < timings.failAfterMs) return;
    for (const { host, silentForMs } of ha.hosts()) {
      if (silentForMs !== null) this.#lastSeen.delete(host);
      else if (!this.#lastSeen.has(host)) {
        const entry = { at: null as number | null, search: this.#search(host) };
        entry.search = entry.search.then((at) => (entry.at = at));
        this.#lastSeen.set(host, entry);
        await within(clock, searchMs, entry.search);
      }
    }
  }

  /** `vms` is asked only if a host is down. */
  addTo<Host extends HostInfo>(hosts: readonly Host[], vms: () => readonly VmInfo[]) {
    const all = hosts.some(isDown) ? vms() : [];
    return hosts.map((host) => ({
      ...host,
      outage: isDown(host) ? this.#outageOf(host.name, all) : null,
    }));
  }

  async #search(host: HostId): Promise<number | null> {
    const query = { types: ['host.failed', 'host.up'], limit: searchedEvents };
    const page = await this.#history.search(query).catch(() => null);
    const last = page?.events.find(({ details }) => details?.['host'] === host);
    const at = last?.type === 'host.failed' ? last.details?.['lastSeenAt'] : null;
    return typeof at === 'number' ? at : null;
  }

  #outageOf(host: HostId, vms: readonly VmInfo[]): HostOutage {
    const { ha, clock, storage } = this.#context;
    const silentForMs = ha.hosts().find((it) => it.host === host)?.silentForMs ?? null;
    const since =
      silentForMs === null
        ? (this.#lastSeen.get(host)?.at ?? null)
        : Math.round(clock.wallTime() - silentForMs);
    const ids = vms.map(({ id }) => id);
    const restarted = new Set(
      storage.getMetadata(runnerService, restartKey, ids).values.flatMap(({ vm, value }) => {
        const restart = readRestartReason(value);
        return restart?.host === host && since !== null && restart.at >= since - clockSlackMs
          ? vm
          : [];
      }),
    );
    const waiting = new Set(ha.waiting().flatMap((it) => (it.reason === 'lock' ? [] : it.vm)));
    const own = vms.flatMap((vm) => {
      const lock = storage.vm(vm.id)?.lock;
      const isLeft = lock?.holder === host && lock.use === undefined;
      if (!isLeft && !restarted.has(vm.id)) return [];
      const fate = fateOf(vm, isLeft, waiting.has(vm.id));
      const runsOn = fate === 'restarted' && vm.power !== 'off' ? vm.host : null;
      return { vm: vm.id, name: vm.name, fate, host: runsOn };
    });
    return { since, vms: own.sort(byName) };
  }
}

/** `isLeft`: the dead host still has its lock. */
function fateOf(
  { protection, power, accessible }: VmInfo,
  isLeft: boolean,
  waits: boolean,
): VmFate {
  if (protection.status === 'protected' && protection.error !== undefined) return 'failed';
  if (waits) return 'waiting';
  if (isLeft && !accessible) return 'unknown';
  if (!isLeft && power !== 'starting' && power !== 'off') return 'restarted';
  if (protection.status !== 'unprotected') return 'restarting';
  return isLeft ? 'off' : 'restarted';
}
