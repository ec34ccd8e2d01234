// One attempt of the holder of a VM's lock to fill the gaps of its live restore, and to end the restore.

import {
  gapsOf,
  missingBytesOf,
  type RestoreProgress,
  restoreProgressKey,
  withRestoreEnded,
} from '../../model/backup/live-restore.ts';
import { asHoldfastError, type HoldfastError } from '../../model/errors.ts';
import { sameJson } from '../../model/json.ts';
import { layeredImages } from '../../model/snapshots/chain.ts';
import { type RestoreSource } from '../../model/vm/snapshot.ts';
import { runnerService } from '../../model/vm/vm.ts';
import type { UnfilledDisk } from '../../ports/backup-repositories.ts';
import { settlesWithin } from '../../ports/clock.ts';
import { writeMetered } from '../backends/metered-writes.ts';
import { type RunnerContext, repositoriesOf } from '../context.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';
import { mayEnd, progressOf } from './progress.ts';

const pollMs = 100;

export class GapFill {
  readonly #context: RunnerContext;
  readonly #held: SnapshotVm;
  readonly #source: RestoreSource;

  constructor(context: RunnerContext, held: SnapshotVm, source: RestoreSource) {
    this.#context = context;
    this.#held = held;
    this.#source = source;
  }

  /** Resolves with the bytes that were given up if the restore has ended; null if only damage is left. */
  async run(): Promise<number | null> {
    const { storage } = this.#context;
    const { vm, objects } = this.#held;
    try {
      if (!mayEnd(storage, vm)) await this.#copy();
    } catch (error) {
      objects.assertWanted();
      if (!mayEnd(storage, vm)) await this.#fail(error);
    }
    if (!mayEnd(storage, vm)) return null;
    for (const { name } of layeredImages(objects.spec)) {
      const settled = objects.base(name).then((base) => base?.settle());
      await objects
        .unlessOver(settled, () => objects.obstacle ?? objects.lossOf([name]))
        .catch((error: unknown) => {
          objects.assertWanted();
          return this.#fail(error);
        });
    }
    const lostBytes = missingBytesOf(this.#source, this.#progress);
    await objects.complete(withRestoreEnded);
    return lostBytes;
  }

  async #fail(error: unknown): Promise<never> {
    const { code, message: failure } = asHoldfastError(error);
    const { lacksCeph: _, ...known } = this.#progress;
    const lacksSpace = code === 'no-capacity' || code === 'disk-full';
    const ofCeph = code === 'storage-unavailable' && { lacksCeph: true };
    if (code !== 'stopped') await this.#record({ ...known, failure, lacksSpace, ...ofCeph });
    throw error;
  }

  get #progress(): RestoreProgress {
    return progressOf(this.#context.storage, this.#held.vm);
  }

  /** An optional disk or an image that is away does not hold up the others. */
  async #copy(): Promise<void> {
    const { vm, objects } = this.#held;
    const targets: UnfilledDisk[] = [];
    let away: HoldfastError | null = null;
    for (const [name, sizeBytes] of Object.entries(this.#source.disks)) {
      const gaps = gapsOf(this.#source, this.#progress, name);
      const loss = gaps.length === 0 ? null : objects.lossOf([name]);
      away ??= loss;
      if (gaps.length === 0 || loss !== null) continue;
      const image = await objects.base(name);
      const socketPath = image?.served.socket ?? this.#context.socketPath(vm, `w${name}`);
      targets.push({ name, sizeBytes, gaps, socketPath, exportName: name });
    }
    const filled = targets.length === 0 ? null : await this.#fill(targets);
    if (filled !== null) await this.#advance({ ...filled, isOnlyDamage: away === null });
    if (away !== null) throw away;
  }

  /** It settles only when nothing writes to the disks any more. */
  #fill(targets: readonly UnfilledDisk[]): Promise<RestoreProgress> {
    const { storage, clock } = this.#context;
    const { vm, objects } = this.#held;
    const { at, backup } = this.#source;
    const latest: { filled?: RestoreProgress; shortage?: HoldfastError } = {};
    // The guest only reads these objects, so none of its writes is metered.
    const images = layeredImages(objects.spec).map(({ name }) => name);
    const inStore = targets.filter(({ name }) => !images.includes(name));
    const openings = inStore.map(({ name, socketPath: socket }) => async () => {
      const object = await objects.growable(name);
      const view = await objects.serveView(name, 'base', { socket, exportName: name });
      return { object, close: () => view.close() };
    });
    const onShort = (error: HoldfastError): void => void (latest.shortage = error);
    return writeMetered(this.#context, openings, onShort, async () => {
      const job = repositoriesOf(this.#context).fill(at, { backup, vm }, targets, (filled) => {
        latest.filled = filled;
      });
      try {
        while (!(await settlesWithin(clock, pollMs, job.done))) {
          objects.assertWanted();
          // A write to a disk that is away would wait, and the next attempt leaves that disk out.
          const obstacle = latest.shortage ?? objects.lossOf(targets.map(({ name }) => name));
          if (obstacle !== null) throw obstacle;
          if (mayEnd(storage, vm)) job.cancel();
          if (latest.filled) await this.#advance(latest.filled);
        }
        return await job.done;
      } finally {
        job.cancel();
        await job.done.catch(() => undefined);
      }
    });
  }

  async #advance(filled: RestoreProgress): Promise<void> {
    const { failure: _, lacksSpace: __, lacksCeph: ___, ...known } = this.#progress;
    const next = { ...known, ...filled, gaps: { ...known.gaps, ...filled.gaps } };
    if (!(await this.#record(next))) return;
    // That gives the exports their new gaps.
    for (const disk of Object.keys(filled.gaps)) await this.#held.objects.open(disk);
  }

  /** False: the record has it already. */
  async #record(next: RestoreProgress): Promise<boolean> {
    const { vm, epoch: heldAtEpoch } = this.#held;
    if (sameJson(next, this.#progress)) return false;
    await this.#context.storage.setMetadata(vm, runnerService, restoreProgressKey, next, {
      heldAtEpoch,
    });
    return true;
  }
}
