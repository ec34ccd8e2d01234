// Runs VMs on this host. This file wires the runner's parts together, from the bottom up:
//
//   local-vms            the table of this host's VMs, each with its queue of steps
//   ceph/                probes Ceph pools, and fences the former writers of RBD images
//   path-fence           keeps a guest from its disks at paths while a former one may write
//   backends/            the built-in store, paths and Ceph behind one interface
//   teardown             kills a guest, closes its disks, releases its lock
//   power-off-recorder   makes a power-off durable
//   fencing              pauses, resumes and kills guests as their leases demand
//   guest-disks          opens disks, and reacts to lost writes
//   changes/             carries the changes since a backup from one guest's process to the next
//   guest-events         reacts to panics, hangs and exits
//   start/, adopt        bring a new guest, or one of an earlier daemon, into the table
//   power-off, guest-control   what users ask of a running guest
//   operations/          gives a VM to one of the following at a time
//   migration/           moves a running guest to another host, or receives one
//   disk-move/           moves a disk to other storage
//   disk-resize/         grows a disk
//   disk-changes/        adds and removes disks, and renews scratch disks
//   snapshots/           creates snapshots, reverts to them, and merges their layers
//   live-restore/        serves a backup to a guest, and fills its disks meanwhile
//   capture/             shows a VM at one instant, for backups and clones
//   linked-disks/        keeps the base images of the library on Ceph, and flattens disks
//   saved-memory/        saves a guest's memory, and resumes from it
//   prepare-restart      passes a longer lease to the guards before the daemon is restarted

import { pathDisks } from '../model/vm/vm.ts';
import { Adopter } from './adopt.ts';
import type { PowerListener, Runner } from './api.ts';
import { createBackendOf } from './backends/backend-of.ts';
import { createOffer } from './capabilities.ts';
import { Captures } from './capture/captures.ts';
import { ImageWriters } from './ceph/image-writers.ts';
import { watchPools } from './ceph/pool-watch.ts';
import { ChangeTracker } from './changes/tracker.ts';
import type { RunnerContext } from './context.ts';
import { directIo, servedIo } from './direct-io.ts';
import { DiskChanges } from './disk-changes/disk-changes.ts';
import { DiskSets } from './disk-changes/disk-set.ts';
import { changeFirmware } from './disk-changes/firmware-objects.ts';
import { MoveGarbage } from './disk-changes/garbage.ts';
import { DiskMoves } from './disk-move/disk-moves.ts';
import { DiskResizes } from './disk-resize/disk-resizes.ts';
import { createDrillControl } from './drill-control.ts';
import { Fencing } from './fencing.ts';
import { createGuestControl } from './guest-control.ts';
import { GuestDisks } from './guest-disks.ts';
import { GuestEvents } from './guest-events.ts';
import { completedOnCeph } from './guest-watch.ts';
import { killOnOrder } from './kills.ts';
import { BaseImages } from './linked-disks/base-images.ts';
import { flattenDisk } from './linked-disks/flatten-disk.ts';
import { LiveRestores } from './live-restore/live-restores.ts';
import { RepositoryProbes } from './live-restore/repository-probes.ts';
import { isSuperseded, LocalVms } from './local-vms.ts';
import { IncomingMigrations } from './migration/incoming.ts';
import { OutgoingMigrations } from './migration/outgoing.ts';
import { watchNodes } from './node-watch.ts';
import { Operations } from './operations/operations.ts';
import { PathFence } from './path-fence.ts';
import { PathIdentities } from './path-identities.ts';
import { watchPaths } from './path-watch.ts';
import { PowerOff } from './power-off.ts';
import { PowerOffRecorder } from './power-off-recorder.ts';
import { prepareRestart } from './prepare-restart.ts';
import { memoryParticipant } from './saved-memory/snapshot-memory.ts';
import { Suspensions } from './saved-memory/suspensions.ts';
import { firmwareParticipant } from './snapshots/firmware-state.ts';
import { flatten } from './snapshots/flatten.ts';
import { ImageSnapshots } from './snapshots/image-snapshots.ts';
import { Snapshots } from './snapshots/snapshots.ts';
import { watchSpace } from './space-watch.ts';
import { StandbyUpdate } from './standby/update.ts';
import { Admission } from './start/admission.ts';
import { PrestartedGuests } from './start/prestarted-guests.ts';
import { Starter } from './start/start.ts';
import { watchStorageStalls } from './storage-stalls.ts';
import { closeRelays, Teardown } from './teardown.ts';

/** The parts that the others build on. */
function createSharedParts(context: RunnerContext) {
  const poweredOn = powerEvent();
  const poweredOff = powerEvent();
  const repositoryProbes = new RepositoryProbes(context);
  const offer = createOffer(context, repositoryProbes);
  const vms = new LocalVms(context);
  repositoryProbes.onChange = () => vms.notify();
  const operations = new Operations(context, vms, offer);
  const writers = new ImageWriters(context);
  const tracker = new ChangeTracker(context);
  const pathFence = new PathFence(context, vms);
  const teardown = new Teardown(context, { vms, writers, tracker, pathFence });
  const recorder = new PowerOffRecorder(context, vms, teardown, poweredOff.emit);
  const fencing = new Fencing(context, vms, teardown);
  pathFence.onSuperseded = (vm, epoch) => fencing.superseded(vm, epoch);
  const backendOf = createBackendOf(context, writers);
  const base = { vms, operations, writers, tracker, pathFence, teardown, recorder, fencing };
  const disks = new GuestDisks(context, { ...base, backendOf });
  const garbage = new MoveGarbage(context, vms, backendOf);
  garbage.onSwept = (entry) => disks.followRecord(entry);
  const diskSets = new DiskSets(context, garbage, backendOf);
  const guestEvents = new GuestEvents(context, { ...base, disks });
  const pathIdentities = new PathIdentities(context);
  const admission = new Admission(context, {
    vms,
    pathIdentities,
    offer,
    repositoryProbes,
    hasLeft: () => fencing.hasLeft,
  });
  return {
    ...base,
    backendOf,
    disks,
    garbage,
    diskSets,
    guestEvents,
    admission,
    pathIdentities,
    repositoryProbes,
    offer,
    poweredOn,
    poweredOff,
    onPoweredOn: poweredOn.emit,
  };
}

function createParts(context: RunnerContext) {
  const shared = createSharedParts(context);
  const { writers, backendOf, garbage, diskSets } = shared;
  const prestartedGuests = new PrestartedGuests(context, shared);
  const imageSnapshots = new ImageSnapshots(context, writers);
  const snapshots: Snapshots = new Snapshots(context, {
    ...shared,
    imageSnapshots,
    standbyUpdate: (steps, operation, readers) =>
      new StandbyUpdate(context, { steps, diskSets, backendOf }, operation, readers),
    participants: [firmwareParticipant(), imageSnapshots, memoryParticipant(context)],
    restart: (vm, beforeKill) => control.reboot(vm, beforeKill),
  });
  const starter = new Starter(context, { ...shared, snapshots, prestartedGuests });
  const diskMoves = new DiskMoves(context, shared);
  const diskResizes = new DiskResizes(context, shared);
  const captures = new Captures(context, { ...shared, snapshots, imageSnapshots });
  const suspensions = new Suspensions(context, shared);
  const liveRestores = new LiveRestores(context, { ...shared, snapshots });
  const features = {
    prestartedGuests,
    diskMoves,
    diskResizes,
    suspensions,
    snapshots,
    captures,
    liveRestores,
  };
  const sweeps = [...garbage.sweeps(), ...diskResizes.sweeps(), ...snapshots.sweeps()];
  const powerOff = new PowerOff(context, shared);
  const adopter = new Adopter(context, { ...shared, ...features, sweeps, powerOff });
  const control = createGuestControl(context, { ...shared, starter, powerOff });
  const outgoing = new OutgoingMigrations(context, shared);
  const incoming = new IncomingMigrations(context, { ...shared, prestartedGuests });
  return { ...shared, features, starter, adopter, powerOff, control, outgoing, incoming };
}

/** Connects the parts to what changes around them. */
function follow(
  context: RunnerContext,
  { vms, fencing, pathIdentities }: ReturnType<typeof createParts>,
): void {
  const { storage, guests } = context;
  storage.onLease(fencing);
  guests.passthrough?.protectDisks?.(() =>
    storage.vms().flatMap(({ spec }) => pathDisks(spec.disks).map(({ path }) => path)),
  );
  context.cephPools.onChange(() => vms.notify());
  watchPaths(context, vms, pathIdentities);
  watchPools(context);
  watchSpace(context, vms);
  watchStorageStalls(context, vms);
  watchNodes(context);
}

export function createRunner(context: RunnerContext): Runner {
  const { self, guests } = context;
  const parts = createParts(context);
  const { vms, operations, fencing, admission, starter, powerOff, outgoing, incoming } = parts;
  follow(context, parts);

  return {
    ...parts.control,
    ...parts.features,
    ...createDrillControl(context, parts),
    cephPools: context.cephPools,
    imageWriters: parts.writers,
    start: (vm, options) => starter.start(vm, options),
    async stopVm(vm, { force }) {
      await (operations.makeWayForStop(vm) ?? incoming.pending(vm));
      const entry = vms.get(vm);
      // Wait for a start in progress. If it is HA's and fails, the user still wants the VM to stay off. Do not wait for
      // a start that has lost its lock: it may hang forever.
      if (entry === undefined || !isSuperseded(entry)) await starter.pending(vm);
      const stopped = vms.get(vm);
      await powerOff.stop(vm, force);
      return { wasKilled: stopped !== undefined && powerOff.hasKilled(stopped) };
    },
    async shutDownProtected(vm, graceMs) {
      await (operations.interrupt(vm, `${self} is shutting down`) ?? incoming.pending(vm));
      await starter.pending(vm);
      await powerOff.shutDownProtected(vm, graceMs);
    },
    drain: () => admission.drain,
    setDrain(reason) {
      if (reason === admission.drain) return;
      admission.drain = reason;
      vms.notify();
    },
    keepOff: (vm, epoch) => powerOff.recordForOtherHost(vm, epoch),
    recordPowerOff: (vm, epoch) => powerOff.recordAnywhere(vm, epoch),
    onUnrecorded(record) {
      parts.recorder.recordElsewhere = record;
    },
    runsElsewhere: (vm, epoch) => parts.fencing.superseded(vm, epoch),
    stallsOf: (vm) => parts.vms.get(vm)?.guest?.stalls.current ?? [],
    diskWaits: (vm) => vms.get(vm)?.disks?.waits() ?? null,
    assertResources: (view) => admission.assertResources(view),
    mayWriteOn: (host, vm) => parts.pathFence.mayWriteOn(host, vm),
    writerObstacle: (view) => parts.pathFence.obstacle(view),
    async probeStorages(names) {
      await context.cephPools.probeInFull(Object.fromEntries(names.map((name) => [name, []])));
    },
    reachesImages: async (images) => (await context.cephPools.probeInFull(images)) === null,
    completedOnCeph: (vm) =>
      completedOnCeph(vms.get(vm)?.guest, context.storage.vm(vm)?.spec.disks ?? []),
    killHung: (vm, epoch) => killOnOrder(context, parts, vm, epoch),

    running: () => vms.rows(),
    incoming: () => vms.incoming(),
    operations,
    migrations: outgoing,
    flatten: (...job) => flatten(context, ...job),
    changeFirmware: (vm, change) => changeFirmware(context, parts, vm, change),
    flattenDisk: (...job) => flattenDisk(context, parts, ...job),
    baseImages: new BaseImages(context, parts),
    diskChanges: new DiskChanges(context, parts),
    checkStarts(check) {
      admission.startCheck = check;
    },
    checkIncoming(refusal) {
      admission.ruleRefusal = refusal;
    },
    isHere: (vm) => vms.has(vm),
    guest: (vm) => vms.get(vm)?.guest ?? null,
    ...guestCounters(context, vms),
    offer: parts.offer,
    capacity: () => guests.capacity(),
    bootProblem: (boot) => guests.bootProblem(boot),
    pathProblem: (path) => guests.pathProblem(path),
    pathLock: (path) => guests.pathLock(path),
    pathHead: (path) => guests.pathHead(path),
    pathIdentities: parts.pathIdentities,
    onChange: (listener) => vms.onChange(listener),
    onPoweredOn: parts.poweredOn.subscribe,
    onPoweredOff: parts.poweredOff.subscribe,

    adoptGuests: () => parts.adopter.adoptAll(),
    isAdoptingGuests: () => parts.adopter.isAdopting(),
    async prepareRestart(forMs) {
      // A stream does not outlive the daemon, and a guest that arrived later would have only the usual lease.
      const why = `the daemon of ${self} is about to be restarted`;
      await Promise.all([operations.interruptMemoryCopies(why), incoming.refuse(why, forMs)]);
      return prepareRestart(context, vms, forMs);
    },
    leave: () => fencing.leave(),
    get hasLeft() {
      return fencing.hasLeft;
    },
    detach: () => detach(context, parts),
  };
}

function guestCounters(
  context: RunnerContext,
  vms: ReturnType<typeof createParts>['vms'],
): Pick<Runner, 'usage' | 'diskIo' | 'guestIo' | 'directIo'> {
  return {
    usage: async (vm) => (await vms.get(vm)?.guest?.usage?.()) ?? null,
    diskIo: (vm) => servedIo(context, vms.get(vm)),
    guestIo: async (vm) =>
      (await vms
        .get(vm)
        ?.guest?.diskIo?.()
        .catch(() => null)) ?? null,
    directIo: (vm) => directIo(context, vms.get(vm)),
  };
}

async function detach(
  { self }: RunnerContext,
  parts: ReturnType<typeof createParts>,
): Promise<void> {
  const { vms, operations, starter, outgoing, incoming } = parts;
  const why = `the daemon of ${self} is stopping`;
  outgoing.stop();
  await Promise.all([
    operations.interruptMemoryCopies(why),
    incoming.refuse(why, Number.POSITIVE_INFINITY),
  ]);
  vms.close();
  parts.features.liveRestores.stop();
  await Promise.all([starter.drain(), parts.features.prestartedGuests.discardAll()]);
  const detached = [...vms.all()].map((entry) => entry.guest?.detach());
  const open = [...vms.all()].flatMap((entry) => entry.disks ?? []);
  await Promise.allSettled([
    ...detached,
    ...open.map((one) => one.close()),
    ...[...vms.all()].map((entry) => closeRelays(entry)),
  ]);
}

function powerEvent(): { emit: PowerListener; subscribe: (listener: PowerListener) => void } {
  const listeners: PowerListener[] = [];
  return {
    emit(vm, epoch) {
      for (const listener of listeners) listener(vm, epoch);
    },
    subscribe: (listener) => void listeners.push(listener),
  };
}
