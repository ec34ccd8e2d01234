// The source's side of one live migration: prepare the target, copy the memory, and switch over. Up to the switch-over
// any failure just ends the stream. source-transfer.ts has the part in which the lock is at stake.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import {
  limitsOf,
  type Migration,
  type MigrationOrder,
  type TransferProgress,
  withoutBandwidthLimit,
} from '../../model/ha/migration.ts';
import { ruleSubjects } from '../../model/ha/rule-subjects.ts';
import type { MigrationDetails } from '../../model/monitoring/history.ts';
import { chainOf, deviceDisks, layeredImages } from '../../model/snapshots/chain.ts';
import { efivarsName } from '../../model/vm/firmware.ts';
import { type DiskSpec, isObjectDisk, objectDisks, type VmSpec } from '../../model/vm/vm.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { pause, settlesWithin, type Timer } from '../../ports/clock.ts';
import type { Guest } from '../../ports/guests.ts';
import type { OutgoingMigration } from '../../ports/hypervisor/migration.ts';
import type { MigrationStep } from '../../ports/probe.ts';
import { Handover } from '../changes/handover.ts';
import type { RunnerContext } from '../context.ts';
import type { RunningGuest } from '../operations/held.ts';
import type { SharedParts } from '../parts.ts';
import type { Admission } from '../start/admission.ts';
import { Abort } from './abort.ts';
import { Convergence } from './convergence.ts';
import type { Attempt, MigrationMessages, Prepared } from './messages.ts';
import { SourceTransfer, type TransferEnd } from './source-transfer.ts';

const prepareTimeoutMs = 60_000;
/** How long the guest's processors may be stopped for the flush and the rest of the stream, on top of a raised
 * downtime. */
const baseSwitchTimeoutMs = 10_000;

export type MigratingGuest = Guest & Required<Pick<Guest, 'machineState' | 'migrate'>>;

/** The VM as it runs when its migration begins. */
export interface Departure extends RunningGuest {
  readonly guest: MigratingGuest;
  readonly spec: VmSpec;
}

interface Parts extends Pick<SharedParts, 'vms' | 'fencing' | 'tracker'> {
  readonly admission: Pick<Admission, 'drain'>;
  readonly onChange: (migration: Migration) => void;
}

/** A migration that this host has just been ordered to do. */
export function ordered(
  { self, clock }: RunnerContext,
  order: MigrationOrder,
  name: string,
): Migration {
  return {
    ...order,
    name,
    from: self,
    phase: 'preparing',
    progress: null,
    startedAt: clock.wallTime(),
    endedAt: null,
    downtimeMs: null,
    error: null,
  };
}

export class MigrationSource {
  readonly #context: RunnerContext;
  readonly #parts: Parts;
  readonly #departure: Departure;
  readonly #peer: TypedPeer<MigrationMessages>;
  readonly #attempt: Attempt;
  readonly #abort = new Abort();
  readonly #handover: Handover | null;
  #state: Migration;
  #isCancelled = false;
  #stream: Promise<OutgoingMigration> | null = null;
  /** Set while memory is copied. */
  #copying: { readonly stream: OutgoingMigration; readonly bound: Convergence } | null = null;
  #ticker: Timer | null = null;
  #stoppedAtMs = 0;
  /** Wall times, for the VM's timeline. */
  #isReturn = false;
  #copyingAt: number | null = null;
  #switchingAt: number | null = null;

  constructor(context: RunnerContext, parts: Parts, departure: Departure, order: MigrationOrder) {
    const { clock } = context;
    this.#context = context;
    this.#parts = parts;
    this.#departure = departure;
    this.#peer = typedPeer<MigrationMessages>(context.peer);
    this.#attempt = { vm: order.vm, attempt: `${order.id}@${clock.now()}` };
    const { entry, guest } = departure;
    this.#handover = Handover.of(parts.tracker, guest, entry.epoch, this.#attempt.attempt);
    this.#state = ordered(context, order, entry.name);
  }

  /** Aborts the migration, unless the target takes the lock first. */
  cancel(why: string): void {
    if (this.#abort.signal(why)) this.#isCancelled = true;
  }

  /** It takes effect only while memory is copied, so call it until the migration shows no limit. */
  liftBandwidthLimit(): void {
    this.#copying?.stream.liftBandwidthLimit?.().then(
      () => (this.#state = withoutBandwidthLimit(this.#state)),
      () => undefined,
    );
  }

  /** Must be called whenever the VM's entry may have changed. */
  checkGuest(): void {
    const { entry } = this.#departure;
    if (entry.isLost) this.#abort.signal(`${this.#context.self} has lost the lock`);
    else if (entry.life.is('paused')) this.#abort.signal('the guest was paused: its lease lapsed');
    else if (entry.life.is('stopping')) this.#abort.signal('the guest has ended');
  }

  /** Never rejects. */
  async run(): Promise<Migration> {
    const { vms, admission } = this.#parts;
    const { entry } = this.#departure;
    const { name, from, to, reason } = this.#state;
    // A host that is not being emptied migrates for these reasons only to give a VM back.
    this.#isReturn =
      (reason === 'maintenance' || reason === 'shutdown') && admission.drain === null;
    entry.migratingTo = to;
    vms.changed(entry);
    const text = `VM ${name} is migrating from ${from} to ${to}`;
    this.#context.emit('vm.migrating', text, entry, this.#details('preparing'));
    this.#update({});
    this.#reached('migration.begun');
    const end = await this.#migrate().catch(async (error: unknown): Promise<TransferEnd> => {
      this.#abort.signal(asHoldfastError(error).reason);
      this.#ticker?.cancel();
      await this.#rollBack();
      return { is: 'kept' };
    });
    if (this.#handover) await this.#handover.end(end.is === 'arrived');
    entry.migratingTo = null;
    this.#departure.guest.stalls.set('switchover', false);
    this.#departure.guest.stalls.set('throttle', false);
    if (vms.isCurrent(entry)) vms.changed(entry);
    return this.#ended(end);
  }

  async #migrate(): Promise<TransferEnd> {
    const { endpoint, ticket } = await this.#prepare();
    this.#reached('migration.prepared');
    if (this.#handover && this.#diskProblem() === null)
      await this.#abort.unless(this.#handover.begin());
    const variableWrites = this.#variableWrites();
    const stream = await this.#copy(endpoint);
    this.#reached('migration.converged');
    await this.#sendRest(stream);
    if (this.#variableWrites() !== variableWrites) {
      throw new HoldfastError(
        'conflict',
        'the guest changed its UEFI variables meanwhile; try again',
      );
    }
    this.#reached('migration.sent');
    this.#abort.assertNone();
    return new SourceTransfer(this.#context, {
      ...this.#parts,
      ...this.#departure,
      ticket,
      to: this.#state.to,
      attempt: this.#attempt,
      abort: this.#abort,
      onOffered: () => this.#ticker?.cancel(),
      rollBack: () => this.#rollBack(),
    }).run();
  }

  /** QEMU does not send a page of flash again after the guest has written to it. The target would overwrite the UEFI
   * variables with its stale copy. The count may lag, except after a checkpoint. */
  #variableWrites(): number {
    return this.#departure.disks.io().find(({ disk }) => disk === efivarsName)?.writes ?? 0;
  }

  async #prepare(): Promise<Prepared> {
    const { storage, guests } = this.#context;
    const { entry, guest, disks, spec: defined } = this.#departure;
    // The target plugs in a file or an image that the guest has not got yet.
    const isKept = (disk: DiskSpec) =>
      isObjectDisk(disk) || guest.disks?.includes(disk.name) !== false;
    const spec = { ...defined, disks: defined.disks.filter(isKept) };
    const machine = await this.#abort.unless(guest.machineState(limitsOf(this.#state)));
    const open = disks.disks.map(({ name }) => name);
    const attached = objectDisks(deviceDisks(spec.disks))
      .filter(({ name }) => (guest.disks ?? open).includes(name))
      .flatMap(({ name }) => chainOf(spec, name))
      .concat(layeredImages(spec).flatMap(({ name }) => chainOf(spec, name).slice(1)));
    const closed = attached.find((name) => !open.includes(name));
    if (closed !== undefined) throw new HoldfastError('inaccessible', `${closed} is inaccessible`);
    const request = {
      ...this.#attempt,
      epoch: entry.epoch,
      spec,
      disks: attached,
      machine,
      accelerator: guests.accelerator,
      knowledge: storage.exportEntries(entry.vm),
      ...(this.#handover && { tracks: this.#handover.tracks }),
    };
    const prepared = this.#peer.ask(this.#state.to, 'migration.prepare', request, prepareTimeoutMs);
    this.#scheduleTick();
    return this.#abort.unless(prepared);
  }

  /** Resolves when the guest's processors have stopped. */
  async #copy(endpoint: Prepared['endpoint']): Promise<OutgoingMigration> {
    const { clock } = this.#context;
    const limits = limitsOf(this.#state);
    this.#abort.assertNone();
    this.#stream = this.#departure.guest.migrate({ target: this.#state.to, endpoint, ...limits });
    const stream = await this.#abort.unless(this.#stream);
    this.#copying = { stream, bound: new Convergence(limits, clock.now()) };
    this.#copyingAt = clock.wallTime();
    this.#update({ phase: 'copying' });
    this.#reached('migration.copying');
    await this.#abort.unless(stream.converged());
    this.#departure.guest.stalls.set('switchover', true);
    this.#stoppedAtMs = clock.now();
    this.#switchingAt = clock.wallTime();
    this.#copying = null;
    this.#update({ phase: 'switching' });
    return stream;
  }

  /** Resolves when the target has the guest's whole state, and all that the guest wrote is durable. */
  async #sendRest(stream: OutgoingMigration): Promise<void> {
    const { clock } = this.#context;
    const { disks } = this.#departure;
    this.#abort.assertNone();
    const switchTimeoutMs = baseSwitchTimeoutMs + (this.#state.progress?.allowedDowntimeMs ?? 0);
    const timer = clock.after(switchTimeoutMs, () =>
      this.#abort.signal(`the switch-over took more than ${switchTimeoutMs / 1000} s`),
    );
    // The first checkpoint overlaps the stream. The second has work only if a write has ended since.
    const finish = () => (this.#abort.assertNone(), stream.finish());
    const sent = this.#handover?.settle().then(finish) ?? finish();
    const handedOver = this.#handover && sent.then(() => this.#handover?.finish());
    const flushed = Promise.all([sent, disks.checkpoint()]).then(() => {
      this.#pollProgress(stream);
      return disks.checkpoint();
    });
    const { to } = this.#state;
    const loaded = this.#peer.ask(to, 'migration.awaitState', this.#attempt, 2 * switchTimeoutMs);
    await this.#abort
      .unless(Promise.all([flushed, loaded, handedOver]))
      .finally(() => timer.cancel());
  }

  #scheduleTick(): void {
    const { clock, timings } = this.#context;
    const { to } = this.#state;
    this.#ticker = clock.after(timings.heartbeatIntervalMs, () => {
      if (this.#abort.reason !== null) return;
      this.#scheduleTick();
      this.#peer
        .ask(to, 'migration.keepalive', this.#attempt, timings.failAfterMs)
        .catch((error: unknown) => this.#abort.signal(asHoldfastError(error).reason));
      if (this.#copying === null) return;
      const problem = this.#copying.bound.problem(clock.now()) ?? this.#diskProblem();
      if (problem !== null) return void this.#abort.signal(problem);
      this.#pollProgress(this.#copying.stream);
      this.#handover?.catchUp();
    });
  }

  /** A guest runs on while an optional disk hangs. But QEMU waits for that disk once it has stopped the processors, and
   * cannot be interrupted then. */
  #diskProblem(): string | null {
    const { storage } = this.#context;
    const { entry, guest, spec } = this.#departure;
    const optional = objectDisks(spec.disks)
      .filter(({ name, required }) => required === false && guest.disks?.includes(name) !== false)
      .flatMap(({ name }) => chainOf(spec, name));
    if (optional.length === 0 || storage.vm(entry.vm) === null) return null;
    const gone = storage
      .objects(entry.vm)
      .find(({ name, accessible }) => optional.includes(name) && !accessible.accessible);
    return gone === undefined ? null : `${gone.name} is inaccessible`;
  }

  #pollProgress(stream: OutgoingMigration): void {
    stream.progress().then(
      (progress) => this.#progressed(stream, progress),
      () => undefined, // a broken stream also fails the step that is awaited
    );
  }

  #progressed(stream: OutgoingMigration, progress: TransferProgress): void {
    if (this.#state.endedAt !== null) return;
    if (this.#copying !== null && progress.throttlePercent > 0)
      this.#departure.guest.stalls.set('throttle', true);
    this.#copying?.bound.report(progress, this.#context.clock.now());
    const raisedMs = this.#copying?.bound.raisedDowntimeMs() ?? null;
    if (raisedMs !== null) stream.allowDowntime?.(raisedMs).catch(() => undefined); // the next report repeats it
    const allowedDowntimeMs = raisedMs ?? this.#state.progress?.allowedDowntimeMs;
    this.#update({
      progress: allowedDowntimeMs === undefined ? progress : { ...progress, allowedDowntimeMs },
    });
  }

  /** Lets the guest's processors run again, and has the target discard what it has. Never rejects. */
  async #rollBack(): Promise<void> {
    const { clock, timings } = this.#context;
    const { to } = this.#state;
    const told = this.#peer.ask(to, 'migration.abort', this.#attempt, timings.failAfterMs);
    await Promise.all([settlesWithin(clock, timings.suspectAfterMs, told), this.#endStream()]);
  }

  async #endStream(): Promise<void> {
    const { clock, log, timings } = this.#context;
    const { entry, guest } = this.#departure;
    const stream = (await this.#stream?.catch(() => null)) ?? null;
    while (stream !== null) {
      try {
        return await stream.abort();
      } catch (error) {
        if (guest.state === 'exited' || this.#parts.vms.isStopping(entry)) return;
        const text = `${entry.name}: cannot abort its migration yet: ${asHoldfastError(error).message}`;
        log.warn(text, { vm: entry.vm });
        await pause(clock, timings.resyncRetryMs);
      }
    }
  }

  #ended(end: TransferEnd): Migration {
    const { clock, emit } = this.#context;
    const { entry } = this.#departure;
    const { name, from, to } = this.#state;
    const endedAt = clock.wallTime();
    this.#ticker?.cancel();
    if (end.is === 'arrived') {
      const { resumedAtMs } = end;
      const downtimeMs =
        resumedAtMs === null ? null : Math.max(0, Math.round(resumedAtMs - this.#stoppedAtMs));
      const downtime = downtimeMs === null ? '' : ` (downtime ${downtimeMs} ms)`;
      const text = `VM ${name} has migrated from ${from} to ${to}${downtime}`;
      emit('vm.migrated', text, entry, this.#details('completed', downtimeMs));
      return this.#update({ phase: 'completed', endedAt, downtimeMs });
    }
    const kept = this.#isCancelled ? 'cancelled' : 'failed';
    const phase = end.is === 'lost' ? 'lost' : kept;
    const error = end.is === 'lost' ? end.error : (this.#abort.reason ?? 'it was aborted');
    const how = { lost: 'has lost the guest', cancelled: 'was cancelled', failed: 'has failed' };
    // The target may have refused the VM because of a rule.
    const view = this.#context.storage.vm(entry.vm);
    const subjects = view === null ? [] : ruleSubjects(this.#context.storage)(view);
    const text = `The migration of VM ${name} to ${to} ${how[phase]}: ${error}`;
    emit('vm.migrationFailed', text, entry, this.#details(phase), subjects);
    return this.#update({ phase, endedAt, error, subjects });
  }

  #details(phase: Migration['phase'], downtimeMs: number | null = null): MigrationDetails {
    const { id: migration, from, to, reason, startedAt } = this.#state;
    const times = { startedAt, copyingAt: this.#copyingAt, switchingAt: this.#switchingAt };
    return {
      migration,
      from,
      to,
      reason,
      phase,
      ...times,
      downtimeMs,
      ...(this.#isReturn && { isReturn: true }),
    };
  }

  #update(change: Partial<Migration>): Migration {
    this.#state = { ...this.#state, ...change };
    this.#parts.onChange(this.#state);
    return this.#state;
  }

  #reached(at: MigrationStep): void {
    const { vm, from, to } = this.#state;
    this.#context.probe.reached({ at, vm, from, to });
  }
}
