// The target's side of one live migration. Until the source's commit it only holds a copy of the guest that has never
// run, and may discard that at any time. After the commit it takes the lock and resumes the guest; if that fails, the
// guest is lost, and HA restarts the VM.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { drainText } from '../../model/ha/drain.ts';
import { sizingOf } from '../../model/ha/footprint.ts';
import type { Epoch, HostId } from '../../model/ids.ts';
import { layeredImages } from '../../model/snapshots/chain.ts';
import { objectDisks } from '../../model/vm/vm.ts';
import { pause, type Timer } from '../../ports/clock.ts';
import type { Guest } from '../../ports/guests.ts';
import type { IncomingMigration } from '../../ports/hypervisor/migration.ts';
import type { MigrationStep } from '../../ports/probe.ts';
import type { ParkedDisks, TransferTicket } from '../../storage/api/storage.ts';
import { assertMayRun } from '../assertions.ts';
import { giveToGuest } from '../backends/guest-bases.ts';
import { ImageBase } from '../backends/image-base.ts';
import type { Watchers } from '../ceph/image-writers.ts';
import type { RunnerContext } from '../context.ts';
import { catchUpRules } from '../devices/port-rule-sync.ts';
import { gatherScratchDisks } from '../disk-changes/scratch.ts';
import { killUnable } from '../kills.ts';
import type { LocalVm } from '../local-vms.ts';
import { directImages, launchOf } from '../start/launch.ts';
import type { StartParts } from '../start/parts.ts';
import { StartCancellation } from '../start-cancellation.ts';
import { Abort } from './abort.ts';
import type { Commit, Preparation, Prepared } from './messages.ts';

/** The guard's deadline for a process that has never run. It only stops one that a dead daemon has left behind. */
const receiveForMs = 60_000;
/** After this time without a lease, other hosts are told that the VM is starting here. */
const unlistedMs = 100;

/** What waits for the commit. */
interface Receiver {
  readonly guest: Guest;
  readonly incoming: IncomingMigration;
  readonly parked: ParkedDisks;
  readonly ticket: TransferTicket;
}

export class MigrationTarget {
  readonly from: HostId;
  readonly request: Preparation;
  readonly #context: RunnerContext;
  readonly #parts: StartParts;
  /** Called once, when nothing is left of this attempt but, perhaps, a running VM. */
  readonly #onEnded: () => void;
  readonly #abort = new Abort();
  #preparing: Promise<unknown> = Promise.resolve();
  #parked: ParkedDisks | null = null;
  /** The images below layers, until the guest has them. */
  readonly #bases: ImageBase[] = [];
  #guest: Guest | null = null;
  #receiver: Receiver | null = null;
  /** The Ceph clients of the guest here, once the VM's record lists them. */
  #clients: readonly string[] = [];
  #watchers: Watchers | null = null;
  #isLoaded = false;
  #silence: Timer | null = null;
  #discarding: Promise<void> | null = null;
  #resuming: Promise<number> | null = null;

  constructor(
    context: RunnerContext,
    parts: StartParts,
    { from, request, onEnded }: { from: HostId; request: Preparation; onEnded: () => void },
  ) {
    this.#context = context;
    this.#parts = parts;
    this.from = from;
    this.request = request;
    this.#onEnded = onEnded;
  }

  /** Null before the commit. Resolves with the time at which the guest's processors were started. */
  get resuming(): Promise<number> | null {
    return this.#resuming;
  }

  /** `after`: the end of an earlier attempt of the same VM. */
  async prepare(after: Promise<unknown>): Promise<Prepared> {
    this.keepAlive();
    const prepared = after.then(() => this.#prepare());
    this.#preparing = prepared.catch(() => undefined);
    try {
      return await this.#abort.unless(prepared);
    } catch (error) {
      void this.discard(asHoldfastError(error).message);
      throw error;
    }
  }

  /** Throws if the attempt has failed here. */
  keepAlive(): void {
    const { self, clock, timings } = this.#context;
    if (this.#resuming !== null) return;
    const { drain } = this.#parts.admission;
    if (this.#guest?.state === 'exited') void this.discard(`its process on ${self} has exited`);
    if (drain !== null) void this.discard(`${self} ${drainText(drain)} and takes no VMs`);
    this.#abort.assertNone();
    this.#guest?.extend(clock.now() + receiveForMs);
    this.#silence?.cancel();
    this.#silence = clock.after(timings.failAfterMs, () => {
      void this.discard(`${self} has not heard from ${this.from}`);
    });
  }

  async awaitState(): Promise<void> {
    await this.#abort.unless(this.#ready().incoming.received());
    this.#isLoaded = true;
    this.#reached('migration.received');
  }

  commit(commit: Commit): Promise<number> {
    this.#resuming ??= this.#commit(commit);
    return this.#resuming;
  }

  /** Does nothing after the commit. Resolves when the attempt has ended; never rejects. */
  async discard(why: string): Promise<void> {
    if (this.#resuming !== null) await this.#resuming.catch(() => this.#discarding);
    else await this.#cleanUp(why);
  }

  async #prepare(): Promise<Prepared> {
    const { self, storage, guests, clock } = this.#context;
    const { vms, admission, writers } = this.#parts;
    const { vm, epoch, spec, disks, machine, accelerator } = this.request;
    const { from } = this;
    this.#abort.assertNone();
    const view = admission.admit(vm, spec);
    vms.reserve({ vm, name: view.name, from, ...sizingOf(spec) });
    if (accelerator !== guests.accelerator) {
      const text = `${self} runs its guests with ${guests.accelerator}, and ${from} with ${accelerator}`;
      throw new HoldfastError('conflict', text);
    }
    await this.#parts.prestartedGuests.makeWayFor(vm);
    await admission.assertResources(view);
    const parked = await storage.parkDisks(vm, disks);
    this.#parked = parked;
    this.#reached('migration.reserved');
    const ticket = await storage.requestTicket(vm, from, epoch);
    this.#abort.assertNone();
    const missing = this.#absentDisks().map((name) => ({ name, reason: 'the guest lacks it' }));
    const { backendOf } = this.#parts;
    for (const disk of layeredImages(spec))
      this.#bases.push(await ImageBase.serve(this.#context, vm, disk));
    for (const base of this.#bases) base.connect();
    const opened = {
      disks: [...parked.disks, ...this.#bases.map(({ served }) => served)],
      missing,
    };
    // `spec` is as the guest was started. Its machine has the rules that are in force.
    const { portRules: _, ...launch } = launchOf(spec, opened, backendOf);
    const images = directImages(spec);
    const before = images.length === 0 ? null : await writers.watchers(view.name, images);
    const deadlineMs = clock.now() + receiveForMs;
    const source = { source: from, machine };
    this.#guest =
      (await guests.startIncoming?.({ vm, epoch, ...launch, deadlineMs }, source)) ?? null;
    const guest = this.#guest;
    const incoming = guest?.incoming ?? null;
    if (guest === null || incoming === null) {
      throw new HoldfastError('conflict', `${self} cannot receive guests`);
    }
    if (this.request.tracks) await this.#parts.tracker.continueIn(guest, this.request.tracks);
    if (launch.layers !== undefined) await parked.holdReads();
    // From here on, a host that takes the VM over fences the guests of both hosts.
    if (before !== null) {
      this.#watchers = before;
      this.#clients = await writers.listOpened({ vm, name: view.name, epoch }, before, []);
    }
    this.#receiver = { guest, incoming, parked, ticket };
    return { endpoint: incoming.endpoint, ticket };
  }

  #ready(): Receiver {
    this.#abort.assertNone();
    if (this.#receiver === null) throw new HoldfastError('conflict', 'the target is not prepared');
    return this.#receiver;
  }

  async #commit(commit: Commit): Promise<number> {
    const { self, storage, clock } = this.#context;
    const { vms, teardown, pathFence } = this.#parts;
    const taken: { entry: LocalVm | null } = { entry: null };
    try {
      // While the source can still take the guest back, refuse all that is known to fail.
      this.keepAlive();
      this.#silence?.cancel();
      const receiver = this.#ready();
      if (!this.#isLoaded || vms.has(commit.vm)) {
        throw new HoldfastError('conflict', `${self} cannot resume the guest`);
      }
      this.#reached('migration.taking');
      const onTaken = (epoch: Epoch): void => {
        taken.entry = this.#addEntry(epoch);
        this.#reached('migration.taken');
      };
      const writers = pathFence.afterTransfer(receiver.guest, this.request.spec);
      await storage.takeOverLock(receiver.ticket, onTaken, writers);
      const entry = taken.entry as LocalVm;
      await this.#activate(entry, receiver, commit);
    } catch (error) {
      const { entry } = taken;
      const discarded = this.#cleanUp(asHoldfastError(error).message);
      if (entry !== null) {
        entry.life.become('stopping', 'its migration failed');
        // The guest is gone before the lock is released.
        vms.step(entry, 'teardown', () => discarded.then(() => teardown.run(entry, entry.epoch)));
      }
      throw error;
    }
    const resumedAtMs = clock.now();
    await this.#awaitDisks(taken.entry as LocalVm);
    this.#end();
    return resumedAtMs;
  }

  /** The attempt is kept for late questions, and must not keep the guest and its disks. */
  #end(): void {
    [this.#guest, this.#receiver, this.#parked] = [null, null, null];
    this.#onEnded();
  }

  /** The VM is listed when its guest runs, which is usually at once. */
  #addEntry(epoch: Epoch): LocalVm {
    const { vms } = this.#parts;
    const { vm, spec } = this.request;
    const entry = vms.newEntry(vm, spec.name, epoch, 'starting');
    entry.spec = spec;
    entry.start = new StartCancellation({
      vmName: () => entry.name,
      isWanted: () => true,
      isDaemonStopping: () => vms.isClosed,
    });
    vms.add(entry);
    this.#context.clock.after(unlistedMs, () => {
      if (entry.life.is('starting')) vms.unreserve(vm);
    });
    return entry;
  }

  /** Starts the guest's processors while its disks are being opened. */
  async #activate(entry: LocalVm, { guest, incoming, parked }: Receiver, commit: Commit) {
    const { storage } = this.#context;
    const { vms, guestEvents, fencing, disks, onPoweredOn } = this.#parts;
    const { vm, epoch } = entry;
    await catchUpRules(this.#context, vm, guest);
    const deadlineMs = storage.leaseDeadline(vm);
    entry.start?.assertMay('launch');
    if (deadlineMs === null) throw new HoldfastError('inaccessible', 'its lease lapsed');
    assertMayRun(this.#context, entry, deadlineMs);
    const activated = incoming.activate(epoch, deadlineMs, commit.pending);
    if (this.#clients.length > 0)
      void this.#parts.writers.migrated(entry, this.#clients, this.#watchers);
    this.#parked = null;
    disks.openParked(entry, parked);
    for (const base of this.#bases.splice(0)) giveToGuest(entry, base);
    await activated;
    entry.start?.assertMay('run');
    guestEvents.attach(entry, guest);
    entry.addresses = commit.addresses;
    entry.service.inherit(commit.service);
    if (commit.wasHeard) entry.heartbeat.expect(commit.isReady);
    if (commit.hasAgentStopped) entry.heartbeat.agentStopped();
    entry.life.become('running', `migrated from ${this.from}, epoch ${epoch}`);
    vms.unreserve(vm);
    // The lease may have been extended, or have lapsed, while the entry had no guest.
    const laterMs = storage.leaseDeadline(vm);
    if (laterMs === null) vms.step(entry, 'pause', () => fencing.pause(entry));
    else guest.extend(laterMs);
    onPoweredOn(vm, epoch);
    this.#parts.tracker.fetchFor(guest);
    this.#reached('migration.activated');
  }

  async #awaitDisks(entry: LocalVm): Promise<void> {
    const { vms, fencing, disks, teardown } = this.#parts;
    try {
      await entry.reopening;
    } catch (error) {
      if (isError(error, 'fenced')) fencing.lost(entry.vm);
      else if (!vms.isStopping(entry)) {
        const why = `its disks cannot be opened after its migration: ${asHoldfastError(error).reason}`;
        killUnable(teardown, entry, 'storage', why);
      }
      return;
    }
    disks.hotplugLater(entry, disks.absent(entry));
    gatherScratchDisks(this.#context, vms, entry);
    fencing.queueResume(entry);
    this.#reached('migration.opened');
  }

  #cleanUp(why: string): Promise<void> {
    const { log } = this.#context;
    const { vm, spec } = this.request;
    this.#abort.signal(why);
    this.#silence?.cancel();
    this.#discarding ??= (async () => {
      log.info(`${spec.name}: discarding its migration from ${this.from}: ${why}`, { vm });
      await this.#preparing;
      await this.#killGuest();
      if (this.#resuming === null) {
        void this.#parts.writers.ended(
          vm,
          ({ address }) => this.#clients.includes(address),
          'idle',
        );
      }
      await this.#parked?.close().catch((error: unknown) => log.debug(String(error)));
      for (const base of this.#bases.splice(0)) await base.close();
      this.#parts.vms.unreserve(vm);
      this.#parts.pathFence.review([vm]);
      this.#end();
    })();
    return this.#discarding;
  }

  async #killGuest(): Promise<void> {
    const { clock, log, timings } = this.#context;
    while (!this.#parts.vms.isClosed) {
      try {
        return await this.#guest?.kill();
      } catch (error) {
        log.warn(`${this.request.spec.name}: cannot kill its incoming guest: ${String(error)}`);
        await pause(clock, timings.changeTimeoutMs);
      }
    }
  }

  #absentDisks(): string[] {
    const { spec, disks } = this.request;
    return objectDisks(spec.disks).flatMap(({ name }) => (disks.includes(name) ? [] : [name]));
  }

  #reached(at: MigrationStep): void {
    const { self, probe } = this.#context;
    probe.reached({ at, vm: this.request.vm, from: this.from, to: self });
  }
}
