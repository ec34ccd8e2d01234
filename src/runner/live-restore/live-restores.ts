// This host's part in live restores. Every host watches the records, and the holder of a VM's lock continues from its record
// alone. See docs/internals/protocols/live-restore.md.

import { type RestoreProgress, restoreProgressKey } from '../../model/backup/live-restore.ts';
import { asHoldfastError } from '../../model/errors.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import { roundSize } from '../../model/quantities.ts';
import { layeredImages } from '../../model/snapshots/chain.ts';
import { repositoryProblem } from '../../model/vm/capabilities.ts';
import { liveRestoreOf, type RestoreSource } from '../../model/vm/snapshot.ts';
import { restartPriorities, runnerService } from '../../model/vm/vm.ts';
import { pause } from '../../ports/clock.ts';
import type { Job } from '../../ports/jobs.ts';
import { knownValues } from '../../storage/api/metadata.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { BackupBase, LiveRestorer, UnrestoredDisk } from '../api.ts';
import { type RunnerContext, repositoriesOf, viewOf } from '../context.ts';
import type { DiskParts } from '../disk-changes/parts.ts';
import { servedActivity } from '../local-vms.ts';
import type { SnapshotVm } from '../snapshots/participant.ts';
import type { Snapshots } from '../snapshots/snapshots.ts';
import { openBackupBase } from './backup-base.ts';
import { GapFill } from './gap-fill.ts';
import { mayEnd, progressOf } from './progress.ts';
import { LiveReplacements, restoreSnapshot } from './replacement.ts';
import type { RepositoryProbes } from './repository-probes.ts';
import { SourceExports } from './source-exports.ts';

const tickMs = 500;
const maxFills = 2;
/** Before a fill. A VM that is off may be about to start, and a damaged repository may have been repaired. */
const delayMs = { running: tickMs, off: 5000, failed: 5000, damaged: 60_000 };
/** After the lock of a stopped VM has changed hands, because it may have been freed for a start. It is shorter than
 * `delayMs.failed`, so that another host gets its turn before one that has failed. */
const freeLockMs = 3000;
const unpinAttempts = 60;
const unpinRetryMs = 60_000;

interface Parts extends Pick<DiskParts, 'diskSets' | 'backendOf' | 'vms'> {
  readonly repositoryProbes: RepositoryProbes;
  readonly snapshots: Pick<Snapshots, 'createFirst' | 'hold' | 'holdIfIdle'>;
}

interface Restore {
  /** The id of its snapshot. A VM can have one restore after another. */
  readonly id: number | undefined;
  readonly source: RestoreSource;
  triedAtMs: number;
  outcome?: 'failed' | 'damaged' | undefined;
  isDamageKnown: boolean;
  /** The VM's lock at the last tick, and since when it has been so. */
  lock?: Pick<VmView['lock'], 'epoch' | 'holder'> & { readonly sinceMs: number };
  /** The count of the guest's disk requests at the last tick. */
  requests?: number | undefined;
}

export class LiveRestores implements LiveRestorer {
  readonly replacements: LiveReplacements;
  onWhole: LiveRestorer['onWhole'] = () => {};
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  readonly #exports: SourceExports;
  readonly #restores = new Map<VmId, Restore>();
  readonly #filling = new Set<VmId>();
  readonly #job: Job;

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
    this.replacements = new LiveReplacements(context, parts);
    const isWanted = () => this.#restores.size > 0;
    this.#job = context.jobs.start('live-restores', {
      intervalMs: tickMs,
      isWanted,
      run: (job) => this.#tick(job),
    });
    this.#exports = new SourceExports(context, (vm, damage) => this.#reportDamage(vm, damage));
  }

  async begin(vm: VmId, epoch: Epoch, restore: RestoreSource): Promise<void> {
    const { storage } = this.#context;
    const { vms, snapshots } = this.#parts;
    const { name, spec, revision } = viewOf(this.#context, vm);
    const snapshot = restoreSnapshot(this.#context, spec, revision, restore);
    const isOver = (): boolean => vms.isClosed || storage.vm(vm)?.lock.epoch !== epoch;
    await snapshots.createFirst({ vm, name, epoch, isOver }, snapshot);
  }

  openBase(vm: VmId, source: RestoreSource, disk: UnrestoredDisk): Promise<BackupBase> {
    return openBackupBase(this.#context, vm, source, disk);
  }

  progressOf(vm: VmId): RestoreProgress {
    return progressOf(this.#context.storage, vm);
  }

  async unpin(vm: VmId, { at, backup }: Pick<RestoreSource, 'at' | 'backup'>): Promise<void> {
    const { clock, log } = this.#context;
    for (let attempt = 0; attempt < unpinAttempts && !this.#parts.vms.isClosed; attempt += 1) {
      try {
        return await repositoriesOf(this.#context).pin(at, { backup, vm }, false);
      } catch (error) {
        const text = `backup ${backup} is still pinned: ${asHoldfastError(error).message}`;
        log[attempt === 0 ? 'warn' : 'debug'](text, { vm });
        await pause(clock, unpinRetryMs);
      }
    }
  }

  /** Call it once the guests of an earlier daemon are adopted. */
  watch(): void {
    const { kind, storage } = this.#context;
    if (kind === 'witness') return;
    storage.watchMetadata(runnerService, (vms) => this.#notice(vms));
    this.#parts.vms.onChange(this.#context.jobs.listener('live-restores', () => this.#serve()));
    this.#notice();
  }

  /** Call it when the table of VMs is closed. */
  stop(): void {
    this.#serve();
  }

  #notice(changed?: readonly VmId[]): void {
    const { storage, clock } = this.#context;
    for (const { vm } of knownValues(storage, runnerService, restoreProgressKey, changed)) {
      const spec = storage.vm(vm)?.spec;
      const [source, id] = [liveRestoreOf(spec), spec?.snapshots?.[0]?.id];
      if (source === null || this.#restores.get(vm)?.id === id) continue;
      this.#restores.set(vm, { id, source, triedAtMs: clock.now(), isDamageKnown: false });
      void this.#parts.repositoryProbes.known(source);
    }
    this.#job.wake();
    this.#serve();
  }

  #tick(job: Job): void {
    const { self, storage } = this.#context;
    const { vms, repositoryProbes } = this.#parts;
    const views = [...this.#restores.keys()].flatMap(
      (vm) =>
        job.contain(vm, () => {
          const view = storage.vm(vm);
          return liveRestoreOf(view?.spec) === null ? this.#forget(vm) : view;
        }) ?? [],
    );
    repositoryProbes.follow([...this.#restores.values()].map(({ source }) => source));
    const rank = ({ vm, spec }: VmView): number =>
      restartPriorities.indexOf(spec.priority) + (vms.has(vm) ? 0 : restartPriorities.length);
    for (const view of views.sort((a, b) => rank(a) - rank(b))) {
      job.contain(view.vm, () => {
        const restore = this.#restores.get(view.vm) as Restore;
        this.#excuseGuest(view.vm, restore);
        this.#noteLock(view, restore);
        if (this.#isDue(view, restore)) void this.#attempt(view.vm, restore);
        const { damage } = progressOf(storage, view.vm);
        if (damage && view.lock.holder === self) this.#reportDamage(view.vm, damage);
      });
    }
    this.#serve();
  }

  #serve(): void {
    const { vms } = this.#parts;
    const here = [...this.#restores].filter(
      ([vm, { id }]) =>
        !vms.isClosed &&
        (vms.has(vm) || vms.isIncoming(vm)) &&
        // A later restore of the VM must never be served from an earlier one's backup.
        (this.#context.storage.vm(vm)?.spec.snapshots?.[0]?.id ?? id) === id,
    );
    this.#exports.follow(new Map(here.map(([vm, { source }]) => [vm, source])));
  }

  /** A guest whose read waits for the backup is not hung, even if its watchdog expires. A probe takes long to find a share
   * that hangs, so requests that stand still count too. */
  #excuseGuest(vm: VmId, restore: Restore): void {
    const { vms, repositoryProbes } = this.#parts;
    const entry = vms.get(vm);
    const { requests, inFlight = 0 } = entry?.disks ? servedActivity(entry) : {};
    const isOut = repositoryProblem(repositoryProbes.unreachable, restore.source.at.path) !== null;
    entry?.guest?.stalls.set('restore', isOut || (inFlight > 0 && requests === restore.requests));
    restore.requests = requests;
  }

  #forget(vm: VmId): void {
    const entry = this.#parts.vms.get(vm);
    const { guest, disks } = entry ?? {};
    guest?.stalls.set('restore', false);
    // That takes the last gaps from the exports.
    for (const { name } of disks?.disks ?? []) disks?.openLate(name).catch(() => undefined);
    if (entry) for (const { base } of entry.relays.values()) base?.attach(entry);
    this.#restores.delete(vm);
  }

  #noteLock({ lock: { epoch, holder } }: VmView, restore: Restore): void {
    if (restore.lock?.epoch === epoch && restore.lock.holder === holder) return;
    restore.lock = { epoch, holder, sinceMs: this.#context.clock.now() };
  }

  #isDue({ vm, lock, lifecycle, spec }: VmView, restore: Restore): boolean {
    const { source, triedAtMs, outcome } = restore;
    const { storage, clock } = this.#context;
    const { vms, repositoryProbes } = this.#parts;
    const isElsewhere = !vms.has(vm) && lock.holder !== null && lock.use === undefined;
    if (isElsewhere || lifecycle !== 'ready' || this.#filling.has(vm)) return false;
    if (!vms.has(vm) && clock.now() - (restore.lock?.sinceMs ?? 0) < freeLockMs) return false;
    const waitedMs = clock.now() - triedAtMs;
    if (waitedMs < delayMs[vms.has(vm) ? 'running' : 'off']) return false;
    // Only with images can the end fail for long.
    if (mayEnd(storage, vm))
      return layeredImages(spec).length === 0 || outcome !== 'failed' || waitedMs >= delayMs.failed;
    if (repositoryProblem(repositoryProbes.unreachable, source.at.path) !== null) return false;
    return this.#filling.size < maxFills && (outcome === undefined || waitedMs >= delayMs[outcome]);
  }

  async #attempt(vm: VmId, restore: Restore): Promise<void> {
    this.#filling.add(vm);
    const hasRun = await this.#job.attempt(vm, async () => {
      await this.#parts.repositoryProbes.known(restore.source);
      return this.#parts.snapshots.holdIfIdle(vm, 'liveRestore', (held) => this.#fill(held));
    });
    if (hasRun === undefined) restore.outcome = 'failed';
    else restore.outcome = hasRun ? 'damaged' : undefined;
    restore.triedAtMs = this.#context.clock.now();
    this.#filling.delete(vm);
  }

  async #fill(held: SnapshotVm): Promise<void> {
    // Only under the lock is the record known to be current.
    const source = liveRestoreOf(held.objects.spec);
    if (source === null) return;
    const lostBytes = await new GapFill(this.#context, held, source).run();
    const { damage } = progressOf(this.#context.storage, held.vm);
    if (damage !== undefined) this.#reportDamage(held.vm, damage);
    if (lostBytes === null) return;
    const { at, backup } = source;
    const loss =
      lostBytes === 0 ? '' : `; up to ${roundSize(lostBytes)} are lost, and read as zeros`;
    const text = `VM ${held.name} was restored from backup ${backup} in ${at.path}${loss}`;
    this.#context.emit('backup.restored', text, held, {
      backup,
      ...(lostBytes > 0 && { lostBytes }),
    });
    void this.unpin(held.vm, source);
    if (lostBytes === 0) this.onWhole(source);
  }

  #reportDamage(vm: VmId, damage: string): void {
    const [restore, view] = [this.#restores.get(vm), this.#context.storage.vm(vm)];
    if (restore === undefined || view === null || restore.isDamageKnown) return;
    restore.isDamageKnown = true;
    const { backup } = restore.source;
    const text = `Backup ${backup} is damaged, and VM ${view.name} gets I/O errors for ${damage}`;
    this.#context.emit('backup.damaged', text, view, { backup });
  }
}
