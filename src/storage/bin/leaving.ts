// Purges the items of the recycle bin that hold up the drain of one of this host's devices, or its evacuation. Repair moves
// them like stopped VMs, so this concerns only those that have no other place.

import { namedComponents } from '../../model/disk-copies.ts';
import { isError } from '../../model/errors.ts';
import type { HostId, ObjectId, StoreId } from '../../model/ids.ts';
import { hostsNeeded } from '../../model/policy.ts';
import { type DiskRecord, homeVoters, type NamespaceRecord, votersOf } from '../../model/record.ts';
import type { ClusterSettings } from '../../model/settings/settings.ts';
import type { Job } from '../../ports/jobs.ts';
import { flatMapOf, inSlices } from '../../ports/slices.ts';
import type { RecycleBinStore } from '../api/recycle-bin.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import { isStranded } from '../directory/stranded-items.ts';
import type { HostViews } from '../objects/host-views.ts';
import { isAnyHostAway } from '../repair/relocation/drain-plan.ts';
import type { ClusterView } from '../repair/targets.ts';
import type { BinItems } from './items.ts';

const intervalMs = 5000;
/** For so long an item must have had no place, while nothing but items was left. Other moves may free some. */
const patienceMs = 30_000;

interface LeavingOptions
  extends Pick<
      DirectoryParts,
      'self' | 'clock' | 'jobs' | 'directory' | 'probe' | 'members' | 'isReachable'
    >,
    Pick<ClusterView, 'moves' | 'relocations'> {
  readonly binItems: BinItems;
  readonly bin: RecycleBinStore;
  readonly hostViews: Pick<HostViews, 'placementHosts' | 'workingHosts'>;
  readonly settings: Pick<ClusterSettings, 'get' | 'all' | 'onChange'>;
}

type Live = NamespaceRecord | DiskRecord;

interface Place {
  readonly reason: string;
  holds(record: Live): boolean;
}

export class BinLeaving {
  readonly #options: LeavingOptions;
  #placelessSinceMs = new Map<ObjectId, number>();

  constructor(options: LeavingOptions) {
    this.#options = options;
  }

  start(): void {
    const { jobs, binItems, settings } = this.#options;
    const isWanted = (): boolean => {
      const isAny = !binItems.isEmpty && this.#places().length > 0;
      if (!isAny) this.#placelessSinceMs.clear();
      return isAny;
    };
    const job = jobs.start('bin-drains', { intervalMs, isWanted, run: (job) => this.#round(job) });
    binItems.onChange(() => job.wake());
    settings.onChange(() => job.wake());
  }

  #places(): Place[] {
    const { self, settings } = this.#options;
    const componentsOf = (record: Live) => (record.kind === 'disk' ? namedComponents(record) : []);
    const drains = [...settings.all('deviceDrain')]
      .filter(([, { host }]) => host === self)
      .map(([key]): Place => {
        const holds = (one: Live) => componentsOf(one).some((it) => it.store === (key as StoreId));
        return { reason: `it cannot leave a device of ${self} that is being drained`, holds };
      });
    if (settings.get('maintenance', self)?.evacuateData !== true) return drains;
    const holds = (one: Live): boolean =>
      hasVote(one, self) || componentsOf(one).some((it) => it.host === self);
    return [...drains, { reason: `it cannot leave ${self}, which is being evacuated`, holds }];
  }

  async #round(job: Job): Promise<void> {
    const { clock, directory, binItems, bin, isReachable, probe } = this.#options;
    const before = this.#placelessSinceMs;
    this.#placelessSinceMs = new Map();
    for (const { reason, holds } of this.#places()) {
      const search = flatMapOf([...directory.entries()], ({ record }) =>
        record.kind !== 'tombstone' && holds(record) && !isStranded(directory, record, isReachable)
          ? [record]
          : [],
      );
      const left = await inSlices(clock, search);
      if (left.some((one) => binItems.holding(one) === null)) continue;
      const placeless = flatMapOf(left, (one) => (this.#lackOf(one.id) ? [one] : []));
      for (const one of await inSlices(clock, placeless)) {
        const sinceMs = before.get(one.id) ?? clock.now();
        this.#placelessSinceMs.set(one.id, sinceMs);
        const item = binItems.holding(one);
        if (item === null || clock.now() - sinceMs < patienceMs) continue;
        const lacks = this.#lackOf(one.id);
        if (lacks === null || bin.isHeld(one.vm)) continue;
        probe.reached({ at: 'bin.yielding', vm: one.vm, to: { leaving: one.id, lacks } });
        await job.attempt(one.vm, () => bin.purge(one.vm, item.key, reason));
      }
    }
  }

  /** `room`: the chooser finds no place for the object's replica. `hosts`: too few stay for its votes. Null also if its move is slow,
   * waits or fails. */
  #lackOf(object: ObjectId): 'room' | 'hosts' | null {
    const { self, directory, relocations, moves, hostViews, members } = this.#options;
    const record = directory.get(object)?.record;
    if (record === undefined || record.kind === 'tombstone') return null;
    const lacksHosts = relocations.stayingHosts() < hostsNeeded(relocations.votingPolicy(record));
    if (lacksHosts && relocations.isEvacuated(self) && hasVote(record, self)) return 'hosts';
    if (record.kind !== 'disk' || isAnyHostAway(members(), hostViews.workingHosts())) return null;
    try {
      moves.planRequired(record, hostViews.placementHosts());
      return null;
    } catch (error) {
      return isError(error, 'no-capacity') ? 'room' : null;
    }
  }
}

function hasVote(record: Live, host: HostId): boolean {
  return [...votersOf(record), ...homeVoters(record)].some((one) => one.host === host);
}
