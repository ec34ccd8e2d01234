// The snapshots of the VMs that run on this host or are off. A request commits its intent to the VM's record, and whoever
// holds the lock next carries it out. See docs/internals/protocols/snapshots.md.

import type { SnapshotViewRequest, VmCapture } from '../../model/capture/view.ts';
import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { assertNotReverting, readySnapshot, snapshotNamed } from '../../model/snapshots/chain.ts';
import {
  assertMayRevert,
  assertMaySnapshot,
  newSnapshot,
  type SnapshotRequest,
  withRevertBegun,
  withState,
} from '../../model/snapshots/edits.ts';
import { type SnapshotState, snapshotWorkKey } from '../../model/snapshots/snapshot.ts';
import { runnerService, type VmSnapshot } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { Snapshotter } from '../api.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskSets, HeldVm } from '../disk-changes/disk-set.ts';
import { pendingResize } from '../disk-resize/resizer.ts';
import type { LocalVm, LocalVms } from '../local-vms.ts';
import type { Teardown } from '../teardown.ts';
import { GuestChains } from './guest-chains.ts';
import { SnapshotHolds } from './holds.ts';
import type { SnapshotParticipant, SnapshotVm } from './participant.ts';
import { SnapshotReaders } from './readers.ts';
import { SnapshotSteps } from './steps.ts';

const sweepIntervalMs = 3000;
const maxBackoffMs = 20_000;
const followMs = 500;

type Report = SnapshotVm['report'];
const unreported: Report = () => {};

interface Parts {
  readonly vms: LocalVms;
  readonly teardown: Teardown;
  readonly diskSets: DiskSets;
  readonly participants: readonly SnapshotParticipant[];
  /** Kills the guest and starts the VM again here, as a reboot does. `prepare` runs once that start is known to fit. */
  readonly restart: (vm: VmId, prepare: () => Promise<void>) => Promise<void>;
}

export class Snapshots implements Snapshotter {
  readonly chains: GuestChains;
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  readonly #holds: SnapshotHolds;
  readonly #steps: SnapshotSteps;
  readonly #readers: SnapshotReaders;
  readonly #watched = new Set<VmId>();
  /** Who follows the background work on each VM. */
  readonly #followers = new Set<{ readonly vm: VmId; readonly report: Report }>();
  /** VMs whose guest a request is about to restart. */
  readonly #restarting = new Set<VmId>();

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
    this.chains = new GuestChains(context, parts.vms, parts.teardown);
    this.#holds = new SnapshotHolds(context, parts.vms, parts.diskSets);
    this.#steps = new SnapshotSteps(context, this.chains, parts.participants);
    this.#readers = new SnapshotReaders(context, this.#holds, this.#steps);
  }

  /** Call it once the guests of an earlier daemon are adopted. */
  start(): void {
    const { storage, kind, guests } = this.#context;
    if (kind === 'witness' || guests.layerFormat === undefined) return;
    const watch = (vms?: readonly VmId[]): void => {
      const { values, lastKnown } = storage.getMetadata(runnerService, snapshotWorkKey, vms);
      for (const { vm, value } of [...values, ...lastKnown]) if (value === true) this.#watch(vm);
    };
    storage.watchMetadata(runnerService, watch);
    watch();
  }

  async create(vm: VmId, request: SnapshotRequest, report: Report): Promise<VmSnapshot> {
    const { storage, clock, log, emit, requireLevel } = this.#context;
    requireLevel(2, 'A snapshot');
    assertMaySnapshot(this.#view(vm).spec, request.name);
    const create = async (held: SnapshotVm): Promise<VmSnapshot> => {
      await this.#steps.abandonCreations(held);
      if (pendingResize(storage, vm) !== null) {
        throw new HoldfastError('conflict', 'one of its disks is being resized', { todo: '' });
      }
      const { activeSpec, revision } = this.#view(vm);
      const guest = held.running === null ? 'off' : 'running';
      // Each snapshot that was ever in the record has raised the revision.
      const facts = { id: revision, createdAtMs: clock.wallTime(), guest } as const;
      const snapshot = newSnapshot(activeSpec, request, facts);
      await this.#steps.create(held, snapshot).catch(async (error: unknown) => {
        await this.#steps.abandonCreations(held).catch(() => undefined);
        if (this.#find(vm, snapshot.id)?.state !== 'ready') throw error;
      });
      return this.#find(vm, snapshot.id) ?? snapshot;
    };
    const about = { vm, name: this.#view(vm).name };
    try {
      const made = await this.#holds.foreground(vm, report, create);
      const text = `Created snapshot ${made.name} of VM ${about.name}`;
      log.info(text, { vm });
      emit('snapshot.created', text, about, { snapshot: made.name });
      return made;
    } catch (error) {
      const failure = explained(error, `Cannot snapshot VM ${about.name}`);
      log.info(failure.message, { vm });
      emit('snapshot.failed', failure.message, about);
      if (this.#unsettled(vm).length > 0) void this.#carryOn(vm).catch(() => undefined);
      throw failure;
    }
  }

  async revert(vm: VmId, name: string, removeLater: boolean, report: Report): Promise<void> {
    this.#context.requireLevel(2, 'A snapshot');
    const { spec } = this.#view(vm);
    const { id } = assertMayRevert(spec, name, removeLater);
    const begin = async (held: SnapshotVm): Promise<void> => {
      await this.#steps.abandonCreations(held);
      await held.objects.edit((current) => withRevertBegun(current, name, removeLater));
      this.#context.probe.reached({ at: 'snapshot.revertBegun', vm, snapshot: id });
      if (held.running === null) await this.#revertNow(held);
    };
    try {
      if (this.#parts.vms.has(vm)) {
        this.#restarting.add(vm);
        const restarted = this.#parts.restart(vm, () => this.#holds.foreground(vm, report, begin));
        await restarted.finally(() => this.#restarting.delete(vm));
      } else await this.#holds.foreground(vm, report, begin);
    } catch (error) {
      const isBegun = this.#find(vm, id)?.state === 'reverting';
      const what = isBegun ? 'is not complete yet, and will be retried' : 'has failed';
      throw explained(error, `The revert of VM ${spec.name} to snapshot ${name} ${what}`);
    }
  }

  async remove(vm: VmId, name: string, report: Report): Promise<void> {
    const { clock, requireLevel } = this.#context;
    requireLevel(2, 'A snapshot');
    const { spec } = this.#view(vm);
    const { id, state } = snapshotNamed(spec, name);
    const what = `Cannot remove snapshot ${name} of VM ${spec.name}`;
    const mark = (held: SnapshotVm) =>
      held.objects.edit((current) => {
        assertNotReverting(current);
        return withState(current, id, 'ready', { state: 'removing' });
      });
    if (state !== 'removing') {
      await this.#holds.foreground(vm, report, mark).catch((error: unknown) => {
        throw explained(error, what);
      });
    }
    const follower = { vm, report };
    this.#followers.add(follower);
    try {
      // Another host carries on if the VM starts there.
      while (this.#find(vm, id) !== undefined) {
        if (this.#parts.vms.isClosed) throw new HoldfastError('stopped', 'the daemon is stopping');
        if (!(await this.#carryOn(vm))) await pause(clock, followMs);
      }
    } catch (error) {
      throw explained(error, `Snapshot ${name} of VM ${spec.name} will be removed later`);
    } finally {
      this.#followers.delete(follower);
    }
  }

  async read(vm: VmId, request: SnapshotViewRequest): Promise<VmCapture> {
    const { spec } = this.#view(vm);
    readySnapshot(spec, request.snapshot);
    return this.#readers.open(vm, request).catch((error: unknown) => {
      if (isError(error, 'unknown-object')) throw error;
      throw explained(error, `Cannot read snapshot ${request.snapshot} of VM ${spec.name}`);
    });
  }

  isRead(vm: VmId): boolean {
    return this.#readers.has(vm);
  }

  /** For other work that needs the VM as a snapshot does. `busy` tells why nothing else can be done meanwhile. */
  hold(vm: VmId, busy: string, work: (held: SnapshotVm) => Promise<void>): Promise<void> {
    return this.#holds.foreground(vm, unreported, work, busy);
  }

  yield(vm: VmId): Promise<void> {
    return this.#holds.yield(vm);
  }

  /** A start calls it under its lock, before it opens the disks. */
  completeRevert(held: HeldVm): Promise<void> {
    return this.#holds.under(held, unreported, (it) => this.#revertNow(it));
  }

  async #revertNow(held: SnapshotVm): Promise<void> {
    const [target] = this.#unsettled(held.vm, 'reverting');
    if (target !== undefined) await this.#steps.completeRevert(held, target);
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
    return this.#holds.background(vm, report, async (held) => {
      await this.#steps.abandonCreations(held);
      if (held.running === null) await this.#revertNow(held);
      else assertNotReverting(held.objects.spec);
      // From the bottom up, so that no data is copied twice.
      for (const one of this.#unsettled(vm, 'removing')) {
        await this.#steps.completeRemoval(held, one);
      }
    });
  }

  /** The request that has begun the revert did not get to restart the guest. */
  #endRevertedGuest(entry: LocalVm): void {
    if (this.#restarting.has(entry.vm) || entry.isLost || !entry.life.is('running')) return;
    this.#parts
      .restart(entry.vm, async () => {})
      .catch(() => {
        if (this.#parts.vms.isCurrent(entry)) this.chains.kill(entry, 'it is being reverted');
      });
  }

  #watch(vm: VmId, delayMs = sweepIntervalMs): void {
    if (this.#watched.has(vm)) return;
    this.#watched.add(vm);
    this.#context.clock.after(delayMs, () => void this.#sweep(vm, delayMs));
  }

  async #sweep(vm: VmId, waitedMs: number): Promise<void> {
    if (this.#parts.vms.isClosed) return;
    let delayMs = sweepIntervalMs;
    try {
      if (this.#unsettled(vm).length > 0) await this.#carryOn(vm);
    } catch (error) {
      const text = `the work on its snapshots will be retried: ${asHoldfastError(error).message}`;
      const level = waitedMs === sweepIntervalMs ? 'warn' : 'debug';
      this.#context.log[level](`${this.#context.storage.vm(vm)?.name ?? vm}: ${text}`, { vm });
      delayMs = Math.min(2 * waitedMs, maxBackoffMs);
    }
    this.#watched.delete(vm);
    if (this.#unsettled(vm).length > 0) this.#watch(vm, delayMs);
  }

  #unsettled(vm: VmId, state?: SnapshotState): VmSnapshot[] {
    const all = this.#context.storage.vm(vm)?.spec.snapshots ?? [];
    return all.filter((one) => one.state !== 'ready' && one.state === (state ?? one.state));
  }

  #find(vm: VmId, id: number): VmSnapshot | undefined {
    return this.#context.storage.vm(vm)?.spec.snapshots?.find((one) => one.id === id);
  }

  #view(vm: VmId): VmView {
    const view = this.#context.storage.vm(vm);
    if (view === null) throw new HoldfastError('unknown-vm', `VM ${vm} is not known on this host`);
    return view;
  }
}

function explained(error: unknown, what: string): HoldfastError {
  const { code, message, todo } = asHoldfastError(error);
  const why = message.replace(/^VM \S+: /, '');
  return new HoldfastError(code, `${what}: ${why}`, { todo, cause: error });
}
