// Carries out the changes that layout-plan.ts has decided, on a disk that this host has open. It creates the new components, and
// then hands them to the open disk, which changes the record.

import { namedComponents } from '../../model/disk-copies.ts';
import { HoldfastError } from '../../model/errors.ts';
import { type ComponentId, componentId, type StoreId } from '../../model/ids.ts';
import { replicaCount } from '../../model/policy.ts';
import {
  type Blueprint,
  type Component,
  components,
  type DiskRecord,
  type ObjectRecord,
} from '../../model/record.ts';
import { isOrphan, objectOf } from '../block/orphans.ts';
import type { Directory } from '../directory/directory.ts';
import type { Records } from '../directory/records.ts';
import type { Offer } from '../placement/offers.ts';
import { blueprint } from '../placement/placement.ts';
import type { LayoutStep } from './layout-step.ts';
import type { Relocations } from './relocation/relocations.ts';
import { RemoteComponents, type RemoteComponentsOptions } from './remote-components.ts';
import { isOvercommitted, outOfSync, type ReplicaSpace } from './replica-space.ts';
import type { Place } from './successor.ts';

export type Removal =
  | Extract<LayoutStep, { readonly kind: 'abortTarget' | 'removeMirror' }>
  /** Remove a target layout from the record that was aborted while the record was unreachable. */
  | { readonly kind: 'dropAborted'; readonly next: Blueprint };

/** A planned copy. If its place has room for the disk's data but not for its size, `record` is marked as overcommitted. */
export type Copy = { readonly record: DiskRecord } & (
  | { readonly by: 'mirror'; readonly to: Place }
  /** `stripe`: the old component stays until the new one is complete. `replacement`: it is out of sync, and goes at once. */
  | { readonly by: 'stripe' | 'replacement'; readonly old: Component; readonly to: Place }
  | { readonly by: 'layout'; readonly places: readonly Offer[] }
);

interface LayoutChangeOptions extends RemoteComponentsOptions {
  readonly directory: Directory;
  readonly records: Records;
  readonly relocations: Pick<Relocations, 'choosesSuccessor'>;
  readonly replicaSpace: ReplicaSpace;
}

export class LayoutChange {
  readonly #options: LayoutChangeOptions;
  readonly #remote: RemoteComponents;
  /** See `givenUpBefore`. This outlives the open disk, because offline repair opens a disk only briefly. */
  readonly #building = new Map<ComponentId, readonly StoreId[]>();

  constructor(options: LayoutChangeOptions) {
    this.#options = options;
    this.#remote = new RemoteComponents(options);
    options.directory.onChange((record, previous) => {
      this.#forgetBuilt(record);
      this.#abandonDropped(record, previous);
    });
  }

  /** The devices on which the component's predecessors were given up. Undefined unless this host has created it, and it has
   * never been in sync. */
  givenUpBefore(id: ComponentId): readonly StoreId[] | undefined {
    return this.#building.get(id);
  }

  /** Probes the disk's replicas, so that unresponsive ones leave the in-sync set even if nobody writes. */
  probeReplicas(record: DiskRecord): void {
    void this.#options.openDisk(record)?.probeReplicas();
  }

  async remove(record: DiskRecord, removal: Removal): Promise<void> {
    const disk = this.#options.openDisk(record);
    if (disk === null) return;
    if (removal.kind === 'abortTarget')
      return disk.abortLayoutChange(removal.next, 'the policy has changed');
    if (removal.kind === 'dropAborted')
      return disk.abortLayoutChange(removal.next, 'no host is copying to the new layout');
    // A remaining mirror may have failed unnoticed, and then another step comes first.
    if (!(await disk.probeReplicas()))
      throw new HoldfastError('conflict', 'an in-sync replica does not respond');
    // The probe may have taken long, and the policy may ask for all mirrors again.
    assertCurrent(this.#options.directory, record);
    await disk.removeMirror(removal.gone);
  }

  /** Returns whether the copy has begun. If the disk's mark is new, this only stores it: the hosts of the new components must
   * know it, or they would refuse them for their size. */
  async begin(copy: Copy): Promise<boolean> {
    const { directory, records, relocations, replicaSpace, openDisk } = this.#options;
    const { record } = copy;
    const disk = openDisk(record);
    if (disk === null) return false;
    if (isOvercommitted(record) && directory.disk(record.id)?.overcommitted !== true) {
      await records.changeDisk(record.id, (current) => ({ ...current, overcommitted: true }));
      return false;
    }
    if (copy.by === 'replacement') await disk.assertReplaceable(copy.old.id);
    const suffix = disk.newSuffix();
    const named = (one: Component): Component => ({
      ...one,
      id: componentId(`${one.id}.${suffix}`),
    });
    const added = partsOf(copy).map(named);
    const [first] = added as [Component];
    const create = (commit: () => Promise<void>): Promise<void> =>
      replicaSpace.reserve(record, disk, added, () =>
        this.#remote.createAndCommit(record, added, commit),
      );
    if (copy.by === 'layout') {
      const layout = layoutOf(record, copy.places);
      const mirrors = layout.mirrors.map(({ stripes }) => ({ stripes: stripes.map(named) }));
      const make = () => this.#remote.createAll(record, added, layout.thick === true);
      await replicaSpace.reserve(record, disk, added, () =>
        disk.restripe({ ...layout, mirrors }, make),
      );
    } else if (copy.by === 'mirror') {
      await create(() => disk.addMirror(added));
      // A drain, or balancing, looks for another place by itself.
      const isSpare = record.blueprint.mirrors.length >= replicaCount(record.policy);
      if (!isSpare || !relocations.choosesSuccessor(record))
        for (const { id } of added) this.#building.set(id, []);
    } else if (copy.by === 'stripe') {
      await create(() => disk.addSuccessor(copy.old.id, first));
    } else {
      const givenUp = this.#building.get(copy.old.id)?.concat(copy.old.store) ?? [];
      await create(() => disk.replaceReplica(copy.old.id, first));
      this.#building.set(first.id, givenUp);
    }
    return true;
  }

  #forgetBuilt(record: ObjectRecord): void {
    for (const id of this.#building.keys()) {
      if (objectOf(id) !== record.id) continue;
      const isBuilding = record.kind === 'disk' && outOfSync(record).some((one) => one.id === id);
      if (!isBuilding) this.#building.delete(id);
    }
  }

  /** Tells hosts to remove components that the record has dropped. A host that is unreachable now will see only this
   * record, which does not always prove that no later record names them. */
  #abandonDropped(record: ObjectRecord, previous: ObjectRecord | null): void {
    if (record.kind !== 'disk' || previous?.kind !== 'disk') return;
    if (this.#options.openDisk(record) === null) return;
    const named = namedComponents(record).map(({ id }) => id);
    for (const one of namedComponents(previous)) {
      if (named.includes(one.id) || isOrphan(one.id, record, null)) continue;
      void this.#remote.abandon(record, one);
    }
  }
}

export function assertCurrent(directory: Directory, { id, revision }: DiskRecord): void {
  if (directory.disk(id)?.revision === revision) return;
  throw new HoldfastError('conflict', "the disk's record was changed concurrently");
}

/** The components that the copy adds. Their ids still lack the suffix that makes them unique. */
export function partsOf(copy: Copy): Component[] {
  const { id, blueprint: current } = copy.record;
  if (copy.by === 'layout') return components(layoutOf(copy.record, copy.places));
  const { host, store, stores } = copy.to;
  if (copy.by !== 'mirror') {
    const [position = copy.old.id] = /^.*\.m\d+\.s\d+/.exec(copy.old.id) ?? [];
    return [{ id: componentId(position), host, store, sizeBytes: copy.old.sizeBytes }];
  }
  return (current.mirrors[0]?.stripes ?? []).map(({ sizeBytes }, stripe) => ({
    id: componentId(`${id}.m${current.mirrors.length}.s${stripe}`),
    host,
    store: stores[stripe] ?? store,
    sizeBytes,
  }));
}

function layoutOf({ id, policy, sizeBytes }: DiskRecord, places: readonly Offer[]): Blueprint {
  return blueprint(id, policy, sizeBytes, places);
}
