// The snapshots of the VMs that run on this host or are off. A request commits its intent to the VM's record, and whoever
// holds the lock next carries it out. See docs/internals/protocols/snapshots.md.

import type { SnapshotCaptureRequest, VmCapture } from '../../model/capture/capture.ts';
import {
  asHoldfastError,
  type ErrorCode,
  HoldfastError,
  isError,
  withHint,
} from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { VmId } from '../../model/ids.ts';
import type { OperationKind } from '../../model/operations/conflicts.ts';
import { Control, hasVmMoved } from '../../model/operations/control.ts';
import {
  assertNotReverting,
  chainOf,
  coveredDisks,
  partsOf,
  readySnapshot,
  snapshotNamed,
} from '../../model/snapshots/chain.ts';
import { presentSizes } from '../../model/snapshots/disk-history.ts';
import {
  assertMayRevert,
  assertMaySnapshot,
  newSnapshot,
  type SnapshotRequest,
  withRemovalStopped,
  withRevertBegun,
  withState,
} from '../../model/snapshots/edits.ts';
import type { StaticIp } from '../../model/snapshots/guest-conversion.ts';
import { assertSameDemotion, type Demotion } from '../../model/standby/demotion.ts';
import { snapshotFor, withPromotion } from '../../model/standby/recovery-points.ts';
import { standbyOf } from '../../model/standby/standby.ts';
import { type Disposal, type KeepRequest, markAt } from '../../model/vm/disk-mark.ts';
import { hasWork, type SnapshotState, snapshotWorkKey } from '../../model/vm/snapshot.ts';
import type { Standby } from '../../model/vm/standby-mark.ts';
import { objectDisks, type VmSnapshot, type VmSpec } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { GuestConversionResult } from '../../schema/vm/guest-conversion.ts';
import type { NextPoint, Snapshotter } from '../api.ts';
import { cephStallOf } from '../ceph/stall.ts';
import { type RunnerContext, viewOf } from '../context.ts';
import { itemOf } from '../disk-changes/bin-item.ts';
import type { LocalVm } from '../local-vms.ts';
import { explained, explaining } from '../operations/explained.ts';
import { type HeldVm, type Operation, withoutGuest } from '../operations/held.ts';
import type { Sweepable } from '../operations/sweep.ts';
import { Turn } from '../operations/turn.ts';
import type { SharedParts } from '../parts.ts';
import { Branches, type BranchParts } from './branches.ts';
import { assertRevertible } from './disk-revert.ts';
import { SnapshotExpiries } from './expiry.ts';
import { GuestChains } from './guest-chains.ts';
import { converterOf, GuestConversion } from './guest-conversion.ts';
import { mergesOf } from './merge.ts';
import { VmObjects } from './objects.ts';
import type { HoldVm, SnapshotParticipant, SnapshotVm } from './participant.ts';
import { type Readers, SnapshotReaders } from './readers.ts';
import { cancelledRemoval, unsafeRemoval, wasCancelled, wasUnsafe } from './removal-reasons.ts';
import { SnapshotSteps } from './steps.ts';

const followMs = 500;

const afterFailedMerge = advise`${action('GET /v1/objects', { query: { problems: true } })} shows whether its layer has unreadable blocks. If so, accept them, or overwrite them in the guest and remove the newer snapshots.`;

type Report = SnapshotVm['report'];

interface Parts
  extends BranchParts,
    Pick<SharedParts, 'vms' | 'operations' | 'teardown' | 'backendOf'> {
  readonly participants: readonly SnapshotParticipant[];
  /** Kills the guest and starts the VM again here, as a reboot does. `prepare` runs once that start is known to fit. */
  readonly restart: (vm: VmId, prepare: () => Promise<void>) => Promise<void>;
  readonly standbyUpdate: (
    steps: SnapshotSteps,
    operation: Operation,
    readers?: Readers,
  ) => { run(seen: Standby, next: NextPoint | null): Promise<boolean> };
}

export class Snapshots implements Snapshotter {
  readonly chains: GuestChains;
  readonly expiries: SnapshotExpiries;
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  readonly #steps: SnapshotSteps;
  readonly #branches: Branches;
  readonly #readers: SnapshotReaders;
  /** Who follows the background work on each VM. */
  readonly #followers = new Set<{ readonly vm: VmId; readonly report: Report }>();
  /** The removals whose merges still wait for a full pool, and whose RBD snapshots are gone. */
  readonly #freed = new WeakMap<LocalVm, ReadonlySet<number>>();

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
    this.chains = new GuestChains(context, parts.vms, parts.teardown);
    this.#steps = new SnapshotSteps(context, this.chains, parts.participants);
    this.expiries = new SnapshotExpiries(context, (vm, work) =>
      this.holdIfIdle(vm, 'snapshotRemoval', work),
    );
    this.#branches = new Branches(context, parts);
    this.#readers = new SnapshotReaders(context, this.hold, this.#steps, parts.backendOf);
  }

  readonly hold: HoldVm = (vm, kind, control, work) =>
    this.#parts.operations.run(vm, kind, control, (it) => this.#withObjects(it, work));

  /** See `Operations.runIfIdle`. */
  holdIfIdle(
    vm: VmId,
    kind: OperationKind,
    work: (held: SnapshotVm) => Promise<void>,
    report?: Report,
  ): Promise<boolean> {
    return this.#parts.operations.runIfIdle(vm, kind, (it) => this.#withObjects(it, work), report);
  }

  sweeps(): Sweepable[] {
    const { kind, guests } = this.#context;
    if (kind === 'witness' || guests.layerFormat === undefined) return [];
    return [
      {
        name: 'snapshot-work',
        key: snapshotWorkKey,
        intervalMs: 3000,
        isPending: (vm) => this.#unsettled(vm).length > 0,
        finish: (vm) => this.#carryOn(vm),
      },
    ];
  }

  async create(vm: VmId, request: SnapshotRequest, control: Control): Promise<VmSnapshot> {
    const { clock, log, emit } = this.#context;
    assertMaySnapshot(viewOf(this.#context, vm).spec, request.name);
    const create = async (held: SnapshotVm): Promise<VmSnapshot> => {
      await this.#steps.abandonCreations(held);
      const { activeSpec, revision } = viewOf(this.#context, vm);
      const guest = held.running === null ? 'off' : 'running';
      // Each snapshot that was ever in the record has raised the revision.
      const facts = { id: revision, createdAtMs: clock.wallTime(), guest } as const;
      const snapshot = newSnapshot(activeSpec, request, { ...facts, ...this.#skippedDisks(held) });
      await this.#steps.create(held, snapshot).catch(async (error: unknown) => {
        await this.#steps.abandonCreations(held).catch(() => undefined);
        if (this.#find(vm, snapshot.id)?.state !== 'ready') throw error;
      });
      return this.#find(vm, snapshot.id) ?? snapshot;
    };
    const about = { vm, name: viewOf(this.#context, vm).name };
    try {
      const kind = request.memory === true ? 'memorySnapshot' : 'snapshot';
      const made = await this.hold(vm, kind, control, create);
      const text = `Created snapshot ${made.name} of VM ${about.name}`;
      log.info(text, { vm });
      emit('snapshot.created', text, about, { snapshot: made.name });
      return made;
    } catch (error) {
      const failure = explained(error, `Cannot snapshot VM ${about.name}`);
      if (hasVmMoved(error)) throw failure;
      log.info(failure.message, { vm });
      emit('snapshot.failed', failure.message, about, undefined, failure.subjects);
      if (this.#unsettled(vm).length > 0) void this.#carryOn(vm).catch(() => undefined);
      throw failure;
    }
  }

  async revert(
    vm: VmId,
    name: string,
    removeLater: boolean,
    control: Control,
    { keep, purge }: Disposal = {},
  ): Promise<void> {
    const { spec } = viewOf(this.#context, vm);
    const { id } = assertMayRevert(spec, name, removeLater);
    const begin = async (held: SnapshotVm): Promise<void> => {
      await this.#steps.abandonCreations(held);
      assertRevertible(this.#context, held, readySnapshot(held.objects.spec, name));
      const mark = keep && markAt(keep, this.#context.clock.wallTime());
      const begun = (current: VmSpec) => withRevertBegun(current, name, removeLater, mark);
      if (mark) this.#branches.assertKeepable(held, readySnapshot(held.objects.spec, name), mark);
      held.commit();
      await held.objects.edit(begun, purge);
      this.#context.probe.reached({ at: 'snapshot.revertBegun', vm, snapshot: id });
      if (held.running === null) await this.#revertNow(held);
    };
    try {
      await this.hold(vm, 'revert', control, (held) =>
        held.running === null ? begin(held) : this.#parts.restart(vm, () => begin(held)),
      );
    } catch (error) {
      const isBegun = this.#find(vm, id)?.state === 'reverting';
      const what = isBegun ? 'is not complete yet, and will be retried' : 'has failed';
      throw explained(error, `The revert of VM ${spec.name} to snapshot ${name} ${what}`);
    }
  }

  async undo(vm: VmId, id: string, control: Control, keep: KeepRequest): Promise<void> {
    const { name } = viewOf(this.#context, vm);
    await this.hold(vm, 'undo', control, async (held) => {
      await this.#steps.abandonCreations(held);
      await this.#revertNow(held);
      const item = itemOf(this.#context, held, id);
      if (item.kind === 'disk') throw new HoldfastError('internal', `item ${id} is a single disk`);
      await this.#branches.exchange(held, item, markAt(keep, this.#context.clock.wallTime()));
      await this.#revertNow(held);
    }).catch((error: unknown) => {
      const isBegun = this.#unsettled(vm, 'reverting').some(({ isForUndo }) => isForUndo);
      const what = isBegun
        ? `The undo of VM ${name} is not complete yet, and will be retried`
        : isError(error, 'outcome-unknown')
          ? `The disks may or may not have changed in VM ${name}`
          : `Cannot give VM ${name} its former disks back`;
      throw explained(error, what);
    });
  }

  async assertCanConvert(): Promise<void> {
    await converterOf(this.#context).assertReady();
  }

  async convertGuest(
    vm: VmId,
    staticIp: StaticIp,
    control: Control,
    onStep: (text: string) => void,
  ): Promise<GuestConversionResult> {
    const { operations, backendOf } = this.#parts;
    const { name } = viewOf(this.#context, vm);
    const conversion = new GuestConversion(this.#context, {
      steps: this.#steps,
      backendOf,
      onStep,
      staticIp,
    });
    const work = async (operation: Operation) => {
      try {
        return await this.#withObjects(operation, (held) => conversion.run(held));
      } catch (error) {
        // A cancellation must not end the undoing.
        const undoing = new Turn('revert', new Control()).on(operation);
        if (!operation.isOver())
          await this.#withObjects(undoing, (held) => conversion.undo(held)).catch(() => undefined);
        throw error;
      }
    };
    return operations
      .run(vm, 'guestConversion', control, work)
      .catch(explaining(`Cannot convert VM ${name}`));
  }

  async updateStandby(
    vm: VmId,
    seen: Standby,
    next: NextPoint | null,
    control: Control,
  ): Promise<boolean> {
    const { standbyUpdate, operations } = this.#parts;
    const work = (operation: Operation, readers?: Readers): Promise<boolean> =>
      standbyUpdate(this.#steps, operation, readers).run(seen, next);
    if (this.#readers.has(vm)) return next !== null && this.#readers.update(vm, control, work);
    return operations.run(vm, 'standbyUpdate', control, work);
  }

  async promote(vm: VmId, backup: string, control: Control, seen?: Demotion): Promise<void> {
    const { name } = viewOf(this.#context, vm);
    await this.hold(vm, 'revert', control, async (held) => {
      const { objects } = held;
      standbyOf(objects.spec);
      if (seen) assertSameDemotion(objects.spec, seen);
      await this.#steps.abandonCreations(held);
      await this.#revertNow(held);
      const snapshot = snapshotFor(objects.spec, backup);
      if (snapshot !== null)
        assertRevertible(this.#context, held, readySnapshot(objects.spec, snapshot));
      held.commit();
      await objects.edit((spec) => {
        if (seen && spec.standby) assertSameDemotion(spec, seen);
        return withPromotion(spec, backup);
      });
      await this.#revertNow(held);
    }).catch(explaining(`Cannot promote VM ${name}`));
  }

  async remove(vm: VmId, name: string, control: Control, mayPurge = false): Promise<void> {
    const { storage } = this.#context;
    const { spec } = viewOf(this.#context, vm);
    const { id, state, stopped } = snapshotNamed(spec, name);
    const what = `Cannot remove snapshot ${name} of VM ${spec.name}`;
    const mark = async (held: SnapshotVm): Promise<void> => {
      const snapshot = this.#find(vm, id);
      assertNotReverting(held.objects.spec);
      if (snapshot?.state !== 'ready') return;
      for (const merge of mergesOf(this.#context, held, snapshot)) await merge.check();
      held.assertWanted();
      return held.objects.edit((current) => {
        assertNotReverting(current);
        return withState(current, id, 'ready', { state: 'removing' });
      }, mayPurge);
    };
    if (state !== 'removing') {
      await this.hold(vm, 'snapshotRemoval', control, mark).catch(explaining(what));
    }
    if (stopped !== undefined)
      await storage.changeSpec(vm, (it) => withRemovalStopped(it, id, null));
    await this.#followRemoval(vm, id, control).catch((error: unknown) => {
      // What has failed is the merge of another snapshot, after this one's.
      if (storage.vm(vm) !== null && this.#find(vm, id) === undefined) return;
      const failure = explained(error, `Snapshot ${name} of VM ${spec.name} will be removed later`);
      if (!['bad-block', 'disk-error', 'guest-failed'].includes(failure.code)) throw failure;
      throw withHint(failure, afterFailedMerge);
    });
    const why = this.#find(vm, id)?.stopped;
    if (why === undefined) return;
    const [code, remedy] = wayOutOf(why);
    const hint = advise`The VM's data is intact, but the snapshot can no longer be used. ${remedy}: ${action('DELETE /v1/vms/:vm/snapshots/:snapshot', { vm: spec.name, snapshot: name })}.`;
    throw new HoldfastError(code, stoppedText(spec.name, name, why), { hint });
  }

  /** Resolves when the snapshot is gone, or its removal is stopped. Another host carries on if the VM starts there. */
  async #followRemoval(vm: VmId, id: number, control: Control): Promise<void> {
    const { clock, storage, timings } = this.#context;
    const follower = { vm, report: control.reportBytes };
    let accessibleAtMs = clock.now();
    const { promise: failed, reject } = Promise.withResolvers<never>();
    failed.catch(() => undefined); // it may fail when nothing is left to wait for
    // A daemon that stops ends only the task.
    control.onCancel((reason) => {
      if (reason.details?.kind !== 'cancelled-by-user') return reject(reason);
      this.#stopRemoval(vm, id, cancelledRemoval).catch(reject);
    });
    this.#followers.add(follower);
    try {
      while (this.#unsettled(vm).some((one) => one.id === id)) {
        if (this.#parts.vms.isClosed) throw new HoldfastError('stopped', 'the daemon is stopping');
        const access = storage.vm(vm)?.accessible;
        if (access?.accessible !== false) accessibleAtMs = clock.now();
        else if (clock.now() - accessibleAtMs > timings.changeTimeoutMs) {
          throw new HoldfastError('inaccessible', access.text);
        }
        if (!(await Promise.race([failed, this.#carryOn(vm)]))) await pause(clock, followMs);
      }
    } finally {
      this.#followers.delete(follower);
    }
  }

  /** It takes no lock: the host that merges, which may be another, sees it in the record. */
  async #stopRemoval(vm: VmId, id: number, why: string): Promise<void> {
    const { storage, emit } = this.#context;
    await storage.changeSpec(
      vm,
      (spec) => withRemovalStopped(spec, id, why),
      undefined,
      'operation',
    );
    const snapshot = this.#find(vm, id)?.name;
    if (snapshot === undefined) return;
    const { name } = viewOf(this.#context, vm);
    emit('snapshot.removalStopped', stoppedText(name, snapshot, why), { vm, name }, { snapshot });
  }

  /** A snapshot leaves out the optional disks that are missing. */
  #skippedDisks({ objects, running }: SnapshotVm): Pick<VmSnapshot, 'disks'> {
    const { spec } = objects;
    const optional = objectDisks(coveredDisks(spec)).filter(({ required }) => required === false);
    const missing = optional.filter(({ name }) =>
      running === null ? objects.lossOf(chainOf(spec, name)) !== null : !objects.isInGuest(name),
    );
    if (missing.length === 0) return {};
    return {
      disks: {
        ...presentSizes(spec),
        ...Object.fromEntries(missing.map(({ name }) => [name, null])),
      },
    };
  }

  async read(vm: VmId, request: SnapshotCaptureRequest): Promise<VmCapture> {
    const { spec } = viewOf(this.#context, vm);
    readySnapshot(spec, request.snapshot);
    return this.#readers.open(vm, request).catch((error: unknown) => {
      if (isError(error, 'unknown-object')) throw error;
      throw explained(error, `Cannot read snapshot ${request.snapshot} of VM ${spec.name}`);
    });
  }

  isRead(vm: VmId): boolean {
    return this.#readers.has(vm);
  }

  /** A start calls it under its lock, before it opens the disks. */
  completeRevert(held: HeldVm): Promise<void> {
    const operation = new Turn('revert', new Control()).on(withoutGuest(this.#context, held));
    return this.#withObjects(operation, (it) => this.#revertNow(it));
  }

  /** For a VM that this host is creating, and which is removed if this fails. */
  createFirst(held: HeldVm, snapshot: VmSnapshot): Promise<void> {
    const operation = new Turn('snapshot', new Control()).on(withoutGuest(this.#context, held));
    return this.#withObjects(operation, (it) => this.#steps.create(it, snapshot));
  }

  async #withObjects<Result>(
    operation: Operation,
    work: (held: SnapshotVm) => Promise<Result>,
  ): Promise<Result> {
    if (operation.running !== null && operation.running.guest.layers === undefined) {
      const text = `the guests of ${this.#context.self} do not support snapshots`;
      throw new HoldfastError('conflict', text, { hint: '' });
    }
    const objects = new VmObjects(this.#context, this.#parts.diskSets, operation);
    try {
      return await work({ ...operation, objects });
    } finally {
      await objects.close();
    }
  }

  async #revertNow(held: SnapshotVm): Promise<void> {
    const [target] = this.#unsettled(held.vm, 'reverting');
    if (target === undefined) return;
    const { id, isForUndo } = target;
    if (isForUndo) {
      await this.#parts.imageSnapshots.revert(held, target);
      return held.objects.complete((it) => withState(it, id, 'reverting', { state: 'removing' }));
    }
    await this.#branches.keep(held, target);
    await this.#steps.completeRevert(held, this.#find(held.vm, id) ?? target);
  }

  /** Does what the record leaves to do, if this host may. Resolves with whether it has done it. */
  async #carryOn(vm: VmId): Promise<boolean> {
    const entry = this.#parts.vms.get(vm);
    if (entry !== undefined && this.#unsettled(vm, 'reverting').length > 0) {
      this.#endRevertedGuest(entry);
      return false;
    }
    const report: Report = (...progress) => {
      for (const one of this.#followers) if (one.vm === vm) one.report(...progress);
    };
    const ifIdle = (kind: 'recovery' | 'merge', work: (held: SnapshotVm) => Promise<void>) =>
      this.holdIfIdle(vm, kind, work, report);
    // Other operations wait for this step, so it must not give way to them as the merge does.
    if (entry !== undefined && this.#unsettled(vm, 'creating').length > 0) {
      await ifIdle('recovery', (held) => this.#steps.abandonCreations(held));
    }
    if (entry !== undefined) await this.#freeFullPool(entry);
    return ifIdle('merge', async (held) => {
      await this.#steps.abandonCreations(held);
      if (held.running === null) await this.#revertNow(held);
      else assertNotReverting(held.objects.spec);
      for (const one of this.#removals(vm)) {
        await this.#steps.completeRemoval(held, one).catch(async (error: unknown) => {
          const { code, message, details } = asHoldfastError(error);
          if (this.#find(vm, one.id)?.stopped !== undefined) return;
          // Each further attempt would pause the guest again.
          if (details?.kind === 'pause-too-long')
            return this.#stopRemoval(vm, one.id, unsafeRemoval);
          if (code !== 'no-capacity' && code !== 'disk-full') throw error;
          await this.#stopRemoval(vm, one.id, message);
        });
      }
    });
  }

  /** A merge has to wait while the pool is full, but the removal of the RBD snapshots may end that. */
  async #freeFullPool(entry: LocalVm): Promise<void> {
    const { vm } = entry;
    const disks = this.#context.storage.vm(vm)?.spec.disks ?? [];
    if (cephStallOf(this.#context, disks, { drains: 'osds' })?.problem.kind !== 'full') return;
    const left = () => this.#removals(vm).filter(({ id }) => !this.#freed.get(entry)?.has(id));
    if (left().length === 0) return;
    await this.holdIfIdle(vm, 'snapshotRemoval', async (held) => {
      for (const one of left()) {
        await this.#steps.removeOutsideGuest(held, one);
        this.#freed.set(entry, new Set(this.#freed.get(entry)).add(one.id));
      }
    });
  }

  /** From the bottom up, so that no data is copied twice. Damaged layers come last and from the top down, because the
   * merge of a newer layer may overwrite their unreadable blocks. */
  #removals(vm: VmId): VmSnapshot[] {
    const all = this.#unsettled(vm, 'removing');
    const damaged = all.filter(({ id }) => this.#hasDamagedLayer(vm, id));
    return [...all.filter((one) => !damaged.includes(one)), ...damaged.toReversed()];
  }

  #hasDamagedLayer(vm: VmId, id: number): boolean {
    const view = this.#context.storage.vm(vm);
    const parts = view === null ? [] : partsOf(view.spec, id).map(({ name }) => name);
    return view?.unreadable.some(({ disk }) => parts.includes(disk)) === true;
  }

  /** The request that has begun the revert did not get to restart the guest. */
  #endRevertedGuest(entry: LocalVm): void {
    if (entry.operation !== null || entry.isLost || !entry.life.is('running')) return;
    this.#parts
      .restart(entry.vm, async () => {})
      .catch(() => {
        if (this.#parts.vms.isCurrent(entry)) this.chains.killForRevert(entry);
      });
  }

  #unsettled(vm: VmId, state?: SnapshotState): VmSnapshot[] {
    const all = this.#context.storage.vm(vm)?.spec.snapshots ?? [];
    return all.filter((one) => hasWork(one) && one.state === (state ?? one.state));
  }

  #find(vm: VmId, id: number): VmSnapshot | undefined {
    return this.#context.storage.vm(vm)?.spec.snapshots?.find((one) => one.id === id);
  }
}

function wayOutOf(why: string): [ErrorCode, remedy: string] {
  if (wasCancelled(why)) return ['stopped', 'To resume'];
  if (wasUnsafe(why))
    return ['guest-failed', 'Migrate the VM into a newer QEMU or stop it, and resume'];
  return ['no-capacity', 'Free space or add a device, and resume'];
}

function stoppedText(vm: string, snapshot: string, why: string): string {
  return `The removal of snapshot ${snapshot} of VM ${vm} is stopped: ${why}`;
}
