// The one path by which a VM starts on this host: admit, take the lock, open the disks, launch the guest. A user's start
// (`manager.start`), a restart by HA (`ha.start`) and a reboot all come here. A start that fails is torn down in the
// reverse order.

import type { Track } from '../../model/capture/tracks.ts';
import { aboutVm, asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { restartKey } from '../../model/ha/restart.ts';
import type { Epoch, VmId } from '../../model/ids.ts';
import { requestsOf } from '../../model/passthrough/requests.ts';
import { layeredImages } from '../../model/snapshots/chain.ts';
import { savedMemoryOf } from '../../model/snapshots/saved-memory.ts';
import { assertNoStandby } from '../../model/standby/standby.ts';
import { isImageOf } from '../../model/storage/backing.ts';
import { presentRules } from '../../model/vm/card-state.ts';
import { swapOf } from '../../model/vm/swap.ts';
import { assertNoTemplate } from '../../model/vm/template.ts';
import { isScratch, pathDisks, rbdDisks, runnerService, type VmSpec } from '../../model/vm/vm.ts';
import { settlesWithin } from '../../ports/clock.ts';
import type { Guest } from '../../ports/guests.ts';
import type { LockOptions, OpenDisks, VmView } from '../../storage/api/storage.ts';
import { recordAbsentDisks } from '../absent-disks.ts';
import type { StartOptions } from '../api.ts';
import { assertMayRun, assertNoEntry } from '../assertions.ts';
import { serveToGuest } from '../backends/guest-bases.ts';
import {
  assertNoForeignClients,
  foreignClients,
  reportForeignClients,
} from '../ceph/foreign-clients.ts';
import { type Watchers } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import type { DiskSets } from '../disk-changes/disk-set.ts';
import { renewScratchDisks } from '../disk-changes/scratch.ts';
import { formatSwap, renewSwap } from '../disk-changes/swap.ts';
import type { LocalVm } from '../local-vms.ts';
import type { PathGrant } from '../path-fence.ts';
import { discardLostSavedMemory } from '../saved-memory/record.ts';
import { Resume } from '../saved-memory/resume.ts';
import type { Snapshots } from '../snapshots/snapshots.ts';
import { StartCancellation } from '../start-cancellation.ts';
import { closeDisks } from '../teardown.ts';
import { directImages, launchOf, missingDisks } from './launch.ts';
import { type StartParts } from './parts.ts';
import type { PrestartedGuest } from './prestarted-guests.ts';

/** How long a stopping daemon waits for starts in progress. */
const drainTimeoutMs = 10_000;

interface Parts extends StartParts {
  readonly diskSets: DiskSets;
  readonly snapshots: Pick<Snapshots, 'completeRevert'>;
}

/** A start that was admitted. */
interface Start {
  readonly entry: LocalVm;
  /** The VM as it was at admission. */
  readonly view: VmView;
  readonly cancellation: StartCancellation;
  readonly reservations: StartOptions['reservations'];
  readonly needsImagesAlone: boolean;
  /** Set under the lock, if the VM is suspended. */
  resume?: Resume;
  /** Set before the launch, if the VM has disks at paths. */
  paths?: PathGrant;
}

export class Starter {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  /** None of these promises rejects. */
  readonly #inProgress = new Map<VmId, Promise<unknown>>();

  constructor(context: RunnerContext, parts: Parts) {
    this.#context = context;
    this.#parts = parts;
  }

  start(vm: VmId, options: StartOptions): Promise<Epoch> {
    const started = this.#start(vm, options);
    if (this.#inProgress.has(vm)) return started; // refused: another start is in progress
    const done = () => this.#inProgress.delete(vm);
    this.#inProgress.set(vm, started.then(done, done));
    return started;
  }

  /** Resolves when the VM's start in progress has succeeded or failed; undefined if there is none. */
  pending(vm: VmId): Promise<unknown> | undefined {
    return this.#inProgress.get(vm);
  }

  /** Waits for all starts in progress. A guest that came up after the daemon had detached from the others would have no
   * disks, and nobody to renew its lease. */
  async drain(): Promise<void> {
    if (this.#inProgress.size === 0) return;
    const starts = Promise.all(this.#inProgress.values());
    await settlesWithin(this.#context.clock, drainTimeoutMs, starts);
  }

  async #start(vm: VmId, options: StartOptions): Promise<Epoch> {
    const { storage } = this.#context;
    const { vms, admission, prestartedGuests, fencing, teardown } = this.#parts;
    const start = this.#admit(vm, options);
    const { entry, view, cancellation } = start;
    const prestarted = prestartedGuests.take(vm);
    let epoch: Epoch | null = null;
    try {
      await admission.assertResources(view);
      const proof = this.#parts.pathFence.assertProofInSight(view);
      if (proof !== undefined) await proof;
      const check = admission.startCheck(vm, options);
      if (check !== undefined) await check;

      cancellation.assertMay('lock');
      epoch = await storage.lock(vm, lockOptionsOf(options));
      // The guest runs with the definition at the moment the lock was taken.
      entry.spec = (storage.vm(vm) ?? view).activeSpec;
      vms.setEpoch(entry, epoch);
      assertNoTemplate(entry.spec);
      assertNoStandby(entry.spec);

      const held = { vm, name: view.name, epoch, isOver: () => entry.isLost || vms.isClosed };
      if (entry.spec.snapshots?.some(({ state }) => state === 'reverting') === true) {
        await prestarted?.discard();
        await this.#parts.snapshots.completeRevert(held);
        entry.spec = this.#specOf(start);
      }
      if (options.byHa && savedMemoryOf(entry.spec) !== null)
        await discardLostSavedMemory(this.#context, this.#parts.diskSets, held);
      const locked = (storage.vm(vm) ?? view).activeSpec;
      const object = savedMemoryOf(locked)?.name;
      if (object !== undefined) {
        entry.spec = locked;
        start.resume = new Resume(this.#context, this.#parts, { entry, held, object });
        await prestarted?.discard();
      } else if (entry.spec.disks.some(isScratch) || entry.spec.swapBytes !== undefined) {
        await renewScratchDisks(this.#context, this.#parts.diskSets, held);
        const spec = this.#specOf(start);
        if ((spec.swapBytes ?? swapOf(spec)) !== undefined)
          await renewSwap(this.#context, this.#parts.diskSets, held, spec);
        entry.spec = this.#specOf(start);
      }

      cancellation.assertMay('openDisks');
      const guest =
        (prestarted === null || start.resume
          ? null
          : await this.#beginPrestarted(start, epoch, prestarted)) ??
        (await this.#openAndLaunch(start, epoch));

      if (start.resume) await start.resume.activate(guest);

      const deadlineMs = this.#run(start, epoch, guest);
      start.resume?.catchUp(guest);
      if (deadlineMs === null) await fencing.pause(entry);
      else guest.extend(deadlineMs);
      if (guest.state === 'paused') {
        // The deadline of its launch passed before a later one could be set.
        entry.life.become('paused', 'its deadline passed');
        fencing.queueResume(entry);
      }
    } catch (error) {
      await prestarted?.discard();
      await teardown.run(entry, epoch).catch(() => {
        vms.step(entry, 'teardown after a failed start', () => teardown.run(entry, epoch));
      });
      throw asHoldfastError(error, 'guest-failed');
    }
    this.#started(start, epoch, options);
    return epoch;
  }

  /** Adds the VM's entry, which reserves its memory and keeps a second start out. */
  #admit(vm: VmId, options: StartOptions): Start {
    const { isWanted = () => true, reservations, needsImagesAlone = false } = options;
    const { vms, admission } = this.#parts;
    const cancellation = new StartCancellation({
      vmName: () => vms.get(vm)?.name ?? this.#context.storage.vm(vm)?.name ?? vm,
      isWanted,
      isDaemonStopping: () => vms.isClosed,
    });
    cancellation.assertMay('admit');
    const view = admission.admit(vm);
    assertNoEntry(this.#context, vms, vm);
    const entry = vms.newEntry(vm, view.name, 0 as Epoch, 'starting');
    entry.start = cancellation;
    vms.add(entry);
    vms.changed(entry);
    return { entry, view, cancellation, reservations, needsImagesAlone };
  }

  /** Changes to disks and the CD-ROM drive take effect at once, so these come from the current record. */
  #specOf({ entry, view }: Start): VmSpec {
    const { disks } = (this.#context.storage.vm(view.vm) ?? view).spec;
    return { ...(entry.spec ?? view.activeSpec), disks };
  }

  async #openAndLaunch(start: Start, epoch: Epoch): Promise<Guest> {
    const { disks, prestartedGuests, writers, pathFence } = this.#parts;
    const { entry, view } = start;
    const { vm, name } = view;
    await prestartedGuests.makeWayFor(vm);
    entry.disks = await disks.open(entry);
    await recordAbsentDisks(
      this.#context,
      { vm, name, epoch },
      missingDisks(this.#specOf(start), entry.disks),
    );
    if (!start.resume && swapOf(this.#specOf(start)) !== undefined)
      await formatSwap(this.#context, { vm, name, epoch }, entry.disks);
    const spec = this.#specOf(start);
    for (const disk of layeredImages(spec)) await serveToGuest(this.#context, entry, disk);
    if (pathDisks(spec.disks).length > 0) start.paths = await pathFence.grant(entry, spec);
    const usesCeph = rbdDisks(spec.disks).length + writers.listed(vm).length > 0;
    const tracks = this.#parts.tracker.forStart(vm, epoch);
    if (usesCeph || tracks.length > 0 || start.paths?.confirm) {
      return this.#launchHeld(start, epoch, spec, entry.disks, { usesCeph, tracks });
    }
    return this.#launch(start, epoch, spec, entry.disks);
  }

  /** Lets the prestarted guest run once all its disks are fenced and its guard has the lease's deadline. Null: it does not
   * fit this start, and nothing is left of it. */
  async #beginPrestarted(
    start: Start,
    epoch: Epoch,
    prestarted: PrestartedGuest,
  ): Promise<Guest | null> {
    const { disks, writers } = this.#parts;
    const { entry, view } = start;
    const spec = this.#specOf(start);
    const hasWriters = writers.listed(view.vm).length > 0; // of images that it had before
    const parked = hasWriters ? null : await prestarted.disksFor(epoch, spec);
    entry.disks = parked === null ? null : await disks.openAllParked(entry, parked);
    const isSame = JSON.stringify(spec) === JSON.stringify(this.#specOf(start));
    const deadlineMs = entry.disks !== null && isSame ? this.#deadlineToLaunch(start, epoch) : null;
    const guest = deadlineMs === null ? null : prestarted.release();
    if (deadlineMs === null || guest === null) {
      await prestarted.discard();
      await closeDisks(entry);
      return null;
    }
    entry.guest = guest; // from here on a lapse pauses it, and the teardown of a failed start kills it
    await guest.resume(deadlineMs);
    const tracks = this.#parts.tracker.forStart(view.vm, epoch);
    if (tracks.length > 0) await this.#parts.tracker.continueAtStart(guest, tracks);
    start.cancellation.assertMay('run');
    await guest.begin?.();
    return guest;
  }

  #launch(
    start: Start,
    epoch: Epoch,
    spec: VmSpec,
    disks: OpenDisks,
    isHeld = false,
  ): Promise<Guest> {
    const { guests, storage } = this.#context;
    const { backendOf } = this.#parts;
    const deadlineMs = this.#deadlineToLaunch(start, epoch);
    const bases = [...start.entry.relays.values()].flatMap(({ base }) => base?.served ?? []);
    const opened = { disks: [...disks.disks, ...bases], missing: disks.missing };
    const lockless = start.paths && { locklessDisks: start.paths.locklessDisks };
    const machine = { ...launchOf(spec, opened, backendOf), ...lockless };
    const launch = { vm: start.view.vm, epoch, ...machine, deadlineMs };
    const leaseDeadline = () => (start.entry.isLost ? null : storage.leaseDeadline(launch.vm));
    const hasDevices = requestsOf(spec).length > 0;
    const forDevices = hasDevices && { leaseDeadline, reservations: start.reservations };
    const forPaths = start.paths && { leaseDeadline };
    if (!start.resume)
      return guests.start({ ...launch, ...forPaths, ...forDevices, ...(isHeld && { isHeld }) });
    // `spec` is as the guest was suspended, and its rules may have changed since. A removed card keeps its last ones.
    const present = presentRules(storage.vm(launch.vm) ?? start.view);
    const portRules = { ...launch.portRules, ...present };
    return start.resume.launch({ ...launch, portRules }, disks);
  }

  /** Throws unless the guest may run now. Do not await anything between this call and passing the deadline on. */
  #deadlineToLaunch({ entry, view, cancellation }: Start, epoch: Epoch): number {
    const { storage, probe } = this.#context;
    const { vm, name } = view;
    const deadlineMs = storage.leaseDeadline(vm);
    if (deadlineMs === null) {
      throw new HoldfastError('inaccessible', aboutVm(name, 'its lease lapsed during the start'));
    }
    probe.reached({ at: 'guest.starting', vm, epoch });
    cancellation.assertMay('launch');
    assertMayRun(this.#context, entry, deadlineMs);
    return deadlineMs;
  }

  /** Lets the guest begin only when it has its dirty bitmaps and its NFS 4 locks, and the record lists its Ceph clients. */
  async #launchHeld(
    start: Start,
    epoch: Epoch,
    spec: VmSpec,
    disks: OpenDisks,
    { usesCeph, tracks }: { readonly usesCeph: boolean; readonly tracks: readonly Track[] },
  ): Promise<Guest> {
    const { entry, view, cancellation } = start;
    const confirmPaths = start.paths?.confirm;
    const mustWait = tracks.length > 0 || confirmPaths !== undefined;
    const launch = async (): Promise<Guest> => {
      const guest = await this.#launch(start, epoch, spec, disks, mustWait);
      entry.guest = guest; // the teardown of a failed start kills it, and its lease reaches its guard
      const deadlineMs = this.#context.storage.leaseDeadline(view.vm);
      if (deadlineMs !== null && !entry.isLost) guest.extend(deadlineMs);
      return guest;
    };
    const guest = await (usesCeph ? this.#launchOnCeph(start, epoch, spec, launch) : launch());
    if (tracks.length > 0) await this.#parts.tracker.continueAtStart(guest, tracks);
    if (confirmPaths !== undefined) await confirmPaths(guest);
    cancellation.assertMay('run');
    const isHeld = mustWait || directImages(spec).length > 0;
    if (isHeld && !start.resume) await guest.begin?.();
    return guest;
  }

  /** Fences the former writers of the VM's images, and lists the guest's clients in the record. */
  async #launchOnCeph(
    { view, needsImagesAlone }: Start,
    epoch: Epoch,
    spec: VmSpec,
    launch: () => Promise<Guest>,
  ): Promise<Guest> {
    const { writers, admission } = this.#parts;
    const locked = { vm: view.vm, name: view.name, epoch };
    const images = rbdDisks(spec.disks);
    // Listing the guest's clients checks the owner again; this avoids a needless launch.
    const [fenced] = await Promise.all([
      writers.fenceFormer(locked),
      writers.assertOwner(locked, images),
    ]);
    const watched = await writers.watchers(view.name, images);
    const direct = directImages(spec);
    const isDirect = (it: Watchers['images'][number]) => direct.some((disk) => isImageOf(disk, it));
    const before = { ...watched, images: watched.images.filter(isDirect) };
    const listed = [...fenced, ...writers.listed(view.vm)];
    const foreign = await foreignClients(this.#context, view.vm, watched, listed);
    if (needsImagesAlone) assertNoForeignClients(view.name, foreign);
    await writers.fenceSilentStrangers(locked, images);
    // A guest that opens no image itself runs from its launch on, so nothing that can fail may follow that.
    if (direct.length === 0) await writers.list(locked, [], fenced);
    const guest = await launch().catch(async (error: unknown) => {
      await admission.assertCephPools(view.name, spec); // then it is not the VM's fault
      await writers.listAbandoned(locked, before);
      throw error;
    });
    if (direct.length > 0) await writers.listOpened(locked, before, fenced);
    reportForeignClients(this.#context.emit, locked, foreign);
    return guest;
  }

  /** Takes over the guest's process. Returns the deadline of the lease, which may have been extended or have lapsed
   * (null) while the process came up. */
  #run({ entry, view, cancellation }: Start, epoch: Epoch, guest: Guest): number | null {
    this.#parts.guestEvents.attach(entry, guest); // first, so that the teardown of a cancelled start kills it
    const deadlineMs = this.#context.storage.leaseDeadline(entry.vm);
    cancellation.assertMay('run');
    if (!entry.life.become('running', `epoch ${epoch}`)) {
      const text = aboutVm(view.name, 'its guest exited during the start');
      throw new HoldfastError('guest-failed', text);
    }
    return deadlineMs;
  }

  #started({ entry, view, resume }: Start, epoch: Epoch, { proof }: StartOptions): void {
    const { probe, emit } = this.#context;
    probe.reached({ at: 'guest.started', vm: entry.vm, epoch });
    const { disks } = this.#parts;
    disks.hotplugLater(entry, disks.absent(entry));
    const details = { epoch, restart: proof === undefined ? null : { ...proof } };
    const text = `VM ${view.name} was ${resume ? 'resumed from its saved memory' : 'started'} (epoch ${epoch})`;
    emit('vm.started', text, entry, resume ? { ...details, fromCheckpoint: true } : details);
    if (entry.guest !== null) this.#parts.tracker.fetchFor(entry.guest);
    this.#parts.onPoweredOn(entry.vm, epoch);
  }
}

function lockOptionsOf({ byHa, proof }: StartOptions): LockOptions {
  if (proof === undefined) return { onlyIfProtected: byHa };
  const set = { service: runnerService, key: restartKey, value: { ...proof } };
  return { onlyIfProtected: byHa, set };
}
