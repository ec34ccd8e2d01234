// The open captures of snapshots. Those of one VM share a hold, which keeps merges, reverts and migrations away until the
// last capture is closed. When the hold is lost, all of them break.

import type { SnapshotCaptureRequest, VmCapture } from '../../model/capture/capture.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { Control } from '../../model/operations/control.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { unlessObstacle } from '../../ports/clock.ts';
import type { BackendOf, ReadScope } from '../backends/backend.ts';
import type { RunnerContext } from '../context.ts';
import type { Operation } from '../operations/held.ts';
import { Turn } from '../operations/turn.ts';
import { captureSnapshot } from './capture.ts';
import type { VmObjects } from './objects.ts';
import type { HoldVm, SnapshotVm } from './participant.ts';
import type { SnapshotSteps } from './steps.ts';

const pollMs = 200;

/** The readers in whose hold a standby VM is updated. */
export interface Readers {
  readonly objects: VmObjects;
  /** The id of the newest snapshot that they read. It and the earlier ones must not be merged. */
  readonly newest: number;
}

interface SharedHold {
  readonly held: Promise<SnapshotVm>;
  /** The function that breaks each capture. */
  readonly captures: Set<(reason: HoldfastError) => void>;
  readonly release: () => void;
  /** Resolves when the hold is released, or was not granted. */
  readonly ended: Promise<unknown>;
  /** Captures are opened one at a time, because they share objects. */
  readonly opening: Mutex;
  /** The names of those that have been asked for. */
  readonly snapshots: Set<string>;
  /** Updates of a standby VM, which queue in `opening`. They give way when a reader comes or the last one leaves. */
  readonly updates: Set<Turn>;
  /** It takes no more captures. */
  isEnding: boolean;
}

export class SnapshotReaders {
  readonly #context: RunnerContext;
  readonly #holdVm: HoldVm;
  readonly #steps: SnapshotSteps;
  readonly #backendOf: BackendOf;
  readonly #shared = new Map<VmId, SharedHold>();
  #sockets = 0;

  constructor(context: RunnerContext, holdVm: HoldVm, steps: SnapshotSteps, backendOf: BackendOf) {
    this.#context = context;
    this.#holdVm = holdVm;
    this.#steps = steps;
    this.#backendOf = backendOf;
  }

  has(vm: VmId): boolean {
    return this.#shared.has(vm);
  }

  /** Updates a standby VM in the hold of its readers. Resolves with false if that has ended first. */
  async update(
    vm: VmId,
    control: Control,
    work: (operation: Operation, readers: Readers) => Promise<boolean>,
  ): Promise<boolean> {
    const shared = this.#shared.get(vm);
    if (shared === undefined) return false;
    const turn = new Turn('standbyUpdate', control);
    const done = shared.opening.run(async () => {
      const held = await shared.held.catch(() => null);
      if (held === null || held.running !== null || shared.isEnding) return false;
      turn.assertWanted();
      const { objects } = held;
      const read = objects.spec.snapshots?.findLast(({ name }) => shared.snapshots.has(name));
      const operation = turn.on({ ...held, isOver: () => objects.obstacle !== null });
      return work(operation, { objects, newest: read?.id ?? 0 });
    });
    shared.updates.add(turn);
    return done.finally(() => shared.updates.delete(turn));
  }

  async open(vm: VmId, request: SnapshotCaptureRequest): Promise<VmCapture> {
    while (this.#shared.get(vm)?.isEnding === true) await this.#shared.get(vm)?.ended;
    const shared = this.#shared.get(vm) ?? this.#hold(vm, request);
    shared.snapshots.add(request.snapshot);
    for (const turn of shared.updates) turn.interrupt('a recovery point is to be read');
    const broken = Promise.withResolvers<HoldfastError>();
    const exports: { close(): unknown }[] = [];
    let reason: HoldfastError | null = null;
    let closing: Promise<void> | null = null;
    const fail = (error: HoldfastError): void => {
      if (closing !== null) return;
      reason = error;
      broken.resolve(error);
      void close();
    };
    const opened = shared.opening.run(async () => {
      const newSocket = () => this.#context.socketPath(vm, `v${(this.#sockets++).toString(36)}`);
      const held = await Promise.race([shared.held, broken.promise]);
      if (held instanceof HoldfastError) throw held;
      const own: ReadScope['own'] = (resource) => {
        exports.unshift(resource);
        return resource;
      };
      const scope = { context: this.#context, held, newSocket, own, fail };
      return captureSnapshot(scope, this.#backendOf, request);
    });
    const settled = opened.catch(() => undefined);
    const close = (): Promise<void> => {
      closing ??= settled.then(async () => {
        for (const one of exports) await Promise.allSettled([one.close()]);
        await this.#leave(shared, fail);
      });
      return closing;
    };
    const verify = async (): Promise<void> => {
      const failure = reason ?? lossOf(await shared.held);
      if (failure !== null) throw failure;
    };
    shared.captures.add(fail);
    request.control?.onCancel(fail);
    try {
      const content = await opened;
      await verify();
      return { ...content, broken: broken.promise, verify, close };
    } catch (error) {
      await close();
      throw error;
    }
  }

  async #leave(shared: SharedHold, capture: (reason: HoldfastError) => void): Promise<void> {
    shared.captures.delete(capture);
    if (shared.captures.size > 0) return;
    shared.isEnding = true;
    for (const turn of shared.updates) turn.interrupt('its lock is being released');
    shared.release();
    await shared.ended;
  }

  #hold(vm: VmId, { only, control: first }: SnapshotCaptureRequest): SharedHold {
    const { clock } = this.#context;
    const granted = Promise.withResolvers<SnapshotVm>();
    const released = Promise.withResolvers<void>();
    const keep = async (held: SnapshotVm): Promise<void> => {
      // This also ends a merge that an earlier daemon has left running in the guest.
      await this.#steps.abandonCreations(held);
      granted.resolve(held);
      await unlessObstacle(clock, pollMs, released.promise, () => lossOf(held)).catch(
        (loss: HoldfastError) => {
          shared.isEnding = true;
          for (const fail of shared.captures) fail(loss);
          return released.promise;
        },
      );
      if (shared.updates.size > 0) await shared.opening.idle();
    };
    // Its own token: the first reader's must not end the hold for the others.
    const control = new Control(
      first && { rank: first.rank, task: first.task, onWait: first.reportWait },
    );
    const work = this.#holdVm(
      vm,
      only === undefined ? 'snapshotCopy' : 'snapshotExport',
      control,
      keep,
    );
    const shared: SharedHold = {
      held: Promise.race([granted.promise, work.then(() => granted.promise)]),
      captures: new Set(),
      snapshots: new Set(),
      updates: new Set(),
      release() {
        released.resolve();
        control.cancel();
      },
      ended: work
        .catch(() => undefined)
        .then(() => {
          this.#shared.delete(vm);
        }),
      opening: new Mutex(),
      isEnding: false,
    };
    this.#shared.set(vm, shared);
    return shared;
  }
}

function lossOf({ name, objects, running }: SnapshotVm): HoldfastError | null {
  const isReopened = running !== null && running.entry.disks !== running.disks;
  const { code = 'not-running', message = 'its guest restarted' } = objects.obstacle ?? {};
  if (objects.obstacle === null && !isReopened) return null;
  const text = `The snapshot of VM ${name} can no longer be read: ${message}`;
  // `stopped` would tell the reader that its own user has ended it.
  return new HoldfastError(code === 'stopped' ? 'not-running' : code, text, {
    hint: 'Run the command again.',
    cause: objects.obstacle,
  });
}
