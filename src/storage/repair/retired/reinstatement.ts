// Brings a disk back whose in-sync replicas are out of reach or cannot be opened, from a replica on this host that has missed no write.
// docs/internals/protocols/retired-replicas.md, "Reinstating a replica".

import { HoldfastError } from '../../../model/errors.ts';
import type { ObjectId } from '../../../model/ids.ts';
import {
  type DiskRecord,
  isQuorum,
  isUnopenable,
  type NamespaceRecord,
  type PlacedComponent,
  placedComponents,
} from '../../../model/record.ts';
import { storedName } from '../../../model/storage/kept-spares.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import type { DirectoryParts } from '../../directory/parts.ts';
import { reinstated, retainingPartials } from '../../disk/retire-steps.ts';
import type { SalvageMessages } from '../../salvage/messages.ts';
import { inspect } from '../../salvage/survey.ts';

/** A reinstatement costs a full copy of the disk, so it waits for a daemon that is only restarting. */
const delayMs = 10_000;

export type ReinstatementOptions = Pick<
  DirectoryParts,
  'peer' | 'clock' | 'timings' | 'directory' | 'records' | 'isReachable' | 'emit'
>;

export class Reinstatement {
  readonly #options: ReinstatementOptions;
  /** The earliest time of each disk's next attempt. */
  readonly #notBeforeMs = new Map<ObjectId, number>();

  constructor(options: ReinstatementOptions) {
    this.#options = options;
  }

  /** Called at each poll. Returns the attempt, if one begins. */
  consider(record: DiskRecord): Promise<void> | null {
    if (record.upToDate === undefined) return null;
    const { clock, directory } = this.#options;
    const chosen = this.#choose(record);
    const vm = directory.namespace(record.vm);
    const notBeforeMs = this.#notBeforeMs.get(record.id);
    const laterMs = Math.max(notBeforeMs ?? 0, clock.now() + delayMs);
    if (chosen === null || notBeforeMs === undefined) {
      this.#notBeforeMs.set(record.id, laterMs);
      return null;
    }
    // The holder of the lock may still reach the in-sync replicas.
    if (vm === null || vm.lock.holder !== null || clock.now() < notBeforeMs) return null;
    this.#notBeforeMs.set(record.id, laterMs);
    return this.#reinstate(record, vm, chosen);
  }

  forget(object: ObjectId): void {
    this.#notBeforeMs.delete(object);
  }

  /** A reachable, current component for each stripe. Null: a stripe has none, or none on this host is needed. */
  #choose(record: DiskRecord): PlacedComponent[] | null {
    const { peer, isReachable } = this.#options;
    const { blueprint, inSync, retired = [], upToDate = [] } = record;
    if (!isQuorum(record, ({ host, store }) => isReachable(host, store))) return null;
    const reachable = [...placedComponents(blueprint), ...retired].filter(({ host, store }) =>
      isReachable(host, store),
    );
    const spares = reachable.filter(({ id }) => upToDate.some((one) => one.id === id));
    const own = spares.filter(({ id, host }) => host === peer.self && !inSync.includes(id));
    const serving = reachable.filter(({ id }) => inSync.includes(id));
    const best = isUnopenable(record)
      ? [...own, ...spares, ...serving]
      : [...serving, ...own, ...spares];
    const stripes = blueprint.mirrors[0]?.stripes ?? [];
    const chosen = stripes.flatMap((_, stripe) => best.find((one) => one.stripe === stripe) ?? []);
    const isNeeded = chosen.some((one) => own.includes(one));
    return isNeeded && chosen.length === stripes.length ? chosen : null;
  }

  async #reinstate(
    record: DiskRecord,
    vm: NamespaceRecord,
    chosen: readonly PlacedComponent[],
  ): Promise<void> {
    const { peer, clock, timings, records, emit } = this.#options;
    const name = `${vm.name}/${storedName(vm, record)}`;
    for (const one of chosen) {
      const { facts } = await inspect(typedPeer<SalvageMessages>(peer), record, one);
      const needed = record.upToDate?.find(({ id }) => id === one.id)?.version ?? 0;
      if (facts?.isDamaged === true || (facts?.versions?.version ?? -1) < needed) return;
    }
    await records.changeDisk(record.id, (current) => {
      const next = current.revision === record.revision ? reinstated(current, chosen) : null;
      if (next === null) throw new HoldfastError('conflict', `the record of ${name} has changed`);
      return retainingPartials(current, next);
    });
    // Two hosts that reach the voters but not each other would otherwise take the disk from each other in turn.
    this.#notBeforeMs.set(record.id, clock.now() + timings.repairDelayMs);
    const text = `${name} continues from its replica on ${peer.self}, which has missed no write. No in-sync replica could be used`;
    emit('storage.replicaReinstated', text, vm);
  }
}
