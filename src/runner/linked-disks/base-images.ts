// The base images of the library: for each library image and storage, one RBD image that new disks are linked to. A base is
// added to the library image's record like a disk to a VM, so the record's lock admits one filling at a time, and only a
// complete base is ever named. See docs/internals/protocols/ceph.md.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { Control } from '../../model/operations/control.ts';
import { freeDiskNames } from '../../model/storage/disk-list.ts';
import { baseSnapshot, type LinkParent, parentAt } from '../../model/storage/links.ts';
import { imageNameOf, type RbdDisk } from '../../model/vm/rbd-disk.ts';
import { isRbdDisk, objectDisks, rbdDisks } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { FillDisk } from '../api.ts';
import { moveStateIn, type RunnerContext, viewOf } from '../context.ts';
import { fillTarget } from '../disk-changes/fill.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import type { Operation } from '../operations/held.ts';
import { withListedClient } from './listed-client.ts';

const askAgainMs = 500;

type Parts = Pick<DiskParts, 'operations' | 'diskSets' | 'garbage' | 'backendOf' | 'writers'>;

export class BaseImages {
  readonly #context: RunnerContext;
  readonly #parts: Parts;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  /** Calls `fill` if the storage has no base yet, and waits while another host is filling one. Null: the record has no room
   * for another base. */
  async parentIn(
    storage: string,
    libraryImage: VmId,
    control: Control,
    fill: FillDisk,
  ): Promise<LinkParent | null> {
    const add = async (held: Operation): Promise<LinkParent | null> =>
      (await this.#usable(libraryImage, storage)) ?? this.#add(held, storage, fill);
    for (;;) {
      try {
        const known = await this.#usable(libraryImage, storage);
        return known ?? (await this.#parts.operations.run(libraryImage, 'diskAdd', control, add));
      } catch (error) {
        if (!isError(error, 'lock-held')) throw error;
      }
      await pause(this.#context.clock, askAgainMs);
      control.assertWanted();
    }
  }

  /** Call it before the library image is removed: that deletes only its complete bases. Rejects during a filling. */
  async removeUnfinished(libraryImage: VmId): Promise<void> {
    const { storage } = this.#context;
    if (moveStateIn(storage, libraryImage).spares.length === 0) return;
    if ((await storage.lockStatus(libraryImage)).remainingMs > 0) {
      const text = `${viewOf(this.#context, libraryImage).name} is being copied to Ceph for a new disk`;
      throw new HoldfastError('conflict', text, { hint: 'Try again when that has ended.' });
    }
    await this.#parts.garbage.collect(libraryImage);
  }

  /** Removes the storage's bases. One that cannot be removed now is left in the pool, and logged. */
  async removeFrom(storage: string): Promise<void> {
    const { storage: store, log } = this.#context;
    const owners = store.vms().filter(({ vm }) => this.#baseOf(vm, storage) !== undefined);
    const removals = owners.map(({ vm, name }) =>
      this.#parts.operations
        .run(vm, 'diskRemove', new Control(), (held) => this.#drop(held, storage))
        .catch((error: unknown) => {
          log.warn(`the base image of ${name} stays in storage ${storage}: ${String(error)}`);
        }),
    );
    await Promise.all(removals);
  }

  #baseOf(libraryImage: VmId, storage: string): RbdDisk | undefined {
    const disks = this.#context.storage.vm(libraryImage)?.spec.disks ?? [];
    return rbdDisks(disks).find((disk) => disk.isBase === true && disk.storage === storage);
  }

  /** Somebody may have deleted the base in Ceph, or the storage's name may stand for another pool by now. */
  async #usable(libraryImage: VmId, storage: string): Promise<LinkParent | null> {
    const base = this.#baseOf(libraryImage, storage);
    if (base === undefined) return null;
    const provider = this.#context.cephPools.provider(storage);
    try {
      await (await provider.open(base.image, { readOnly: true, snapshot: baseSnapshot })).close();
      return parentAt(base, baseSnapshot);
    } catch (error) {
      if (isError(error, 'unknown-object')) return null;
      throw error;
    }
  }

  async #add(held: Operation, storage: string, fill: FillDisk): Promise<LinkParent | null> {
    const { diskSets, backendOf, writers } = this.#parts;
    await this.#drop(held, storage);
    const { disks } = viewOf(this.#context, held.vm).spec;
    const [name] = freeDiskNames(disks.map((disk) => disk.name));
    const [{ sizeBytes } = { sizeBytes: 0 }] = objectDisks(disks);
    if (name === undefined) return null;
    const image = imageNameOf(held.vm, 'base');
    const base: RbdDisk = { name, storage, image, sizeBytes, isBase: true };
    await diskSets.change(held, {
      create: base,
      edit: (spec) => ({ ...spec, disks: [...spec.disks.filter((it) => it.name !== name), base] }),
      prepare: async (target) => {
        await fillTarget(this.#context, { backendOf, disks: null }, held, target, fill);
        await withListedClient(this.#context, writers, held, target.disk as RbdDisk, (opened) =>
          opened.createSnapshot(baseSnapshot),
        );
      },
    });
    const added = this.#baseOf(held.vm, storage);
    return added === undefined ? null : parentAt(added, baseSnapshot);
  }

  /** Also deletes what an interrupted filling has left. */
  async #drop(held: Operation, storage: string): Promise<void> {
    const { diskSets } = this.#parts;
    if (this.#baseOf(held.vm, storage) !== undefined) {
      await diskSets.change(held, {
        edit: (spec) => ({
          ...spec,
          disks: spec.disks.filter((disk) => !isRbdDisk(disk) || disk.storage !== storage),
        }),
      });
    }
    await diskSets.collect(held);
  }
}
