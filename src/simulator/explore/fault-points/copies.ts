// Fault points in the middle of a copy between replicas. The product has no probe there: a copy reaches its point whenever
// a guest's block is written to a replica that is not in sync.

import { layoutComponents } from '../../../model/disk-copies.ts';
import type { ComponentId } from '../../../model/ids.ts';
import { replicaCount } from '../../../model/policy.ts';
import { components, type DiskRecord } from '../../../model/record.ts';
import type { OnDevice } from '../../../scenario/steps/stage.ts';
import type { Ledger } from '../../checkers/ledger.ts';
import { fileOf } from '../../checkers/storage/replicas.ts';
import type { World } from '../../world/world.ts';

export const copyKinds = ['rebuild', 'resync', 'drain', 'policy'] as const;
export type CopyKind = (typeof copyKinds)[number];
export type CopyPoint = `copying.${CopyKind}`;

/** How many faults have hit the middle of each kind of copy. */
export type CopyHits = Record<CopyKind, number>;
export const noCopyHits = (): CopyHits => ({ rebuild: 0, resync: 0, drain: 0, policy: 0 });

interface Copying {
  readonly kind: CopyKind;
  /** An in-sync replica of the same stripe. */
  readonly source: OnDevice;
  readonly target: OnDevice;
  readonly writer: OnDevice;
}

export class ReplicaCopies {
  readonly #world: World;
  readonly #ledger: Ledger;
  /** What a copy to each component is for. */
  readonly #kinds = new Map<ComponentId, CopyKind>();
  readonly #mirrors = new Map<string, number>();

  constructor(world: World, ledger: Ledger) {
    this.#world = world;
    this.#ledger = ledger;
  }

  committed(record: DiskRecord): void {
    const kind = this.#kindOfAdded(record);
    for (const { id } of layoutComponents(record))
      if (!this.#kinds.has(id)) this.#kinds.set(id, kind);
    for (const id of record.inSync) this.#kinds.set(id, 'resync');
    this.#mirrors.set(record.id, record.blueprint.mirrors.length);
  }

  #kindOfAdded({ id, blueprint: { mirrors }, next, policy }: DiskRecord): CopyKind {
    if (next !== undefined) return 'policy';
    if (mirrors.length === this.#mirrors.get(id)) return 'rebuild';
    return mirrors.length > replicaCount(policy) ? 'drain' : 'policy';
  }

  /** Null: the component is in sync, or no longer part of its disk. */
  to(component: ComponentId): Copying | null {
    const record = this.#ledger.diskOf(component);
    const kind = this.#kinds.get(component);
    if (record === null || kind === undefined || record.inSync.includes(component)) return null;
    const { blueprint, inSync, vm } = record;
    const stripe = Math.max(
      ...blueprint.mirrors.map(({ stripes }) => stripes.findIndex(({ id }) => id === component)),
    );
    const peers =
      stripe < 0
        ? components(blueprint)
        : blueprint.mirrors.flatMap(({ stripes }) => stripes[stripe] ?? []);
    const [source] = peers.flatMap(({ id }) => (inSync.includes(id) ? this.#placesOf(id) : []));
    const [target] = this.#placesOf(component);
    if (source === undefined || target === undefined) return null;
    const host = this.#ledger.namespace(vm)?.lock.holder ?? source.host;
    return { kind, source, target, writer: { host } };
  }

  #placesOf(component: ComponentId): OnDevice[] {
    const file = fileOf(component);
    return this.#world.machines.flatMap(({ name: host, disk, devices }) => [
      ...(disk.has(file) ? [{ host }] : []),
      ...devices.filter((one) => one.disk.has(file)).map(({ name }) => ({ host, device: name })),
    ]);
  }
}
