// The migrations of one guest: at most one that brought it here, and any number of attempts to send it away, one at a
// time. The phase is in the launch record before QEMU is told, so that a later daemon knows that the guest's processors
// may have stopped. They are started only while the guard lets the guest run, so never without a lease.

import { aboutVm, asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { MigrationLimits } from '../../model/ha/migration.ts';
import type { Epoch, HostId } from '../../model/ids.ts';
import { valueOr } from '../../model/primitives/value-or.ts';
import { pause, settlesWithin } from '../../ports/clock.ts';
import type { ServedDisk } from '../../ports/guests.ts';
import type {
  IncomingMigration,
  MachineState,
  OutgoingMigration,
  OutgoingRequest,
} from '../../ports/hypervisor/migration.ts';
import { unplugBackend } from '../devices/user-networks.ts';
import type { GuestAccess } from '../guest-access.ts';
import type { GuestMachine } from '../guest-machine.ts';
import type { QmpClient } from '../qmp/qmp.ts';
import { guestFailed } from '../run-files.ts';
import type { MemoryLoader, MemoryTransfers } from '../saved-memory/memory-transfers.ts';
import { assertUnchanged, describeMachine, missesWrites } from './description.ts';
import {
  acceptEncryption,
  disableEncryption,
  type Encryption,
  enableEncryption,
  offerEncryption,
} from './encryption.ts';
import { cpuMismatch } from './guest-cpu.ts';
import {
  type IncomingTransfer,
  incomingChannels,
  incomingMemory,
  incomingStream,
  listenForState,
} from './incoming.ts';
import { cannotReceive, type RunningMachine, toMachineState } from './machine-state.ts';
import {
  beginTransfer,
  type OutgoingTransfer,
  outgoingChannels,
  outgoingMemory,
  outgoingStream,
  unlimitedBytesPerSecond,
} from './outgoing.ts';
import { type Pending, pendingOf, toLaunchChange } from './pending.ts';
import { retryMs, startProcessors } from './processors.ts';
import { MigrationStatus, setCapabilities } from './status.ts';
import type { MigrationStreams } from './streams.ts';
import { forUnsentNetworks } from './unsent-networks.ts';

interface GuestMigrationOptions extends GuestAccess {
  readonly machine: GuestMachine;
  readonly streams: MigrationStreams | undefined;
  readonly memory: MemoryTransfers;
  /** Replaces the guard's deadline, and lifts a pause. */
  setDeadline(deadlineMs: number): Promise<void>;
  /** QEMU cannot complete a migration while it has the nodes through which it sends a bitmap. */
  settleBitmaps(): Promise<void> | undefined;
  /** The processors of an incoming guest have started. */
  activated(): void;
  /** Kills the guest in such a way that its exit is reported. */
  crash(evidence: string): Promise<void>;
}

/** What this driver reads of a target's endpoint. */
type Endpoint = {
  readonly encryption?: Encryption;
  readonly tokens?: readonly string[];
  readonly takesPending?: true;
};

/** Whether the target continues with what is pending in the guest. */
export const takesPending = ({ endpoint }: OutgoingRequest): boolean =>
  (endpoint as Endpoint | null)?.takesPending === true;

const monitorTimeoutMs = 2000;
/** A QEMU that hangs before it has begun would keep its VM in `starting` for ever. */
const beginTimeoutMs = 30_000;
/** How long an arriving guest's launch record may take to write. It is generous, because a timeout kills the guest. */
const activationTimeoutMs = 60_000;

export class GuestMigration {
  readonly #options: GuestMigrationOptions;
  #status: MigrationStatus | null = null;
  #transfer: IncomingTransfer | OutgoingTransfer | null = null;
  #isSaving = false;
  #isEncrypting = false;
  /** QEMU was told to send the rest of its latest migration. */
  #isFinishing = false;
  #incoming: IncomingMigration | null = null;
  /** The machine that a target was last told to build. */
  #described: RunningMachine | null = null;
  /** The processors may have stopped, and are to run as soon as the guard permits. */
  #shouldRun = false;
  #running: Promise<void> | null = null;

  constructor(options: GuestMigrationOptions) {
    this.#options = options;
  }

  get incoming(): IncomingMigration | null {
    return this.#incoming;
  }

  /** Devices must not change meanwhile: the machines on both hosts would differ. */
  get isActive(): boolean {
    return this.#status !== null || this.#options.record()?.migration !== undefined;
  }

  /** The migration goes into a memory object, and so no other QEMU has the guest's disks. */
  get isSaving(): boolean {
    return this.#isSaving;
  }

  /** Takes the status of a MIGRATION event. */
  report(status: string): void {
    // The poll that follows has the reason.
    if (status === 'failed') void this.#status?.progress().catch(() => undefined);
    else this.#status?.report(status);
  }

  /** The guest has exited, or no longer belongs to this daemon. */
  close(reason: string): void {
    this.#status?.fail(reason);
    this.#transfer?.close();
  }

  /** The target has the device, and would wait for its state. */
  onDeviceLeft(): void {
    if (this.#incoming === null) this.#status?.fail('the guest has let go of a device meanwhile');
  }

  paused(): void {
    if (this.#incoming === null || this.#status?.hasReached('completed')) return;
    this.close('its state did not arrive in time');
  }

  /** To be called after each resume by the guard. */
  async resumed(): Promise<void> {
    const phase = this.#options.record()?.migration;
    // A phase without a migration is that of an earlier daemon.
    if (this.#status === null && phase === 'stopped') this.#shouldRun = true;
    await this.#run();
  }

  /** Starts the processors of a guest that waits for nothing else. From here on it is like one that was stopped. */
  async begin(): Promise<void> {
    const { vm, clock, record, save } = this.#options;
    if (this.#status !== null || record()?.migration !== 'incoming') return;
    await save({ migration: 'stopped' });
    const resumed = this.resumed();
    if (await settlesWithin(clock, beginTimeoutMs, resumed)) return resumed;
    throw new HoldfastError('guest-failed', aboutVm(vm, 'QEMU does not respond'));
  }

  async machineState(limits?: MigrationLimits): Promise<MachineState> {
    const { clock, isRunning, machine, qmp } = this.#options;
    // The monitor of a guest that was just adopted or resumed is still connecting.
    const giveUpAtMs = clock.now() + monitorTimeoutMs;
    while (isRunning() && this.#connectedQmp() === null && clock.now() < giveUpAtMs) {
      await pause(clock, retryMs);
    }
    this.#described = await this.#options.betweenChanges(() => describeMachine(this.#options));
    const encryption = limits && machine.canEncrypt && (await offerEncryption(qmp(), limits));
    return toMachineState({ ...this.#described, encryption });
  }

  send(request: OutgoingRequest): Promise<OutgoingMigration> {
    const { target, endpoint } = request;
    const { encryption, tokens = [] } = endpoint as Endpoint;
    const open = async (status: MigrationStatus): Promise<OutgoingTransfer> => {
      if (encryption === undefined) {
        return outgoingStream(status, await this.#streams().open(target, endpoint));
      }
      await this.#encrypt('client', encryption);
      const channels = await this.#streams().openChannels(target, tokens);
      return outgoingChannels(this.#options.guardPath, status, channels);
    };
    return this.#send(open, request);
  }

  /** Sends the guest into a memory object. Once the stream is as long as the guest's memory, the processors are
   * stopped, so it ends before it is twice as long. */
  async save(to: ServedDisk): Promise<OutgoingMigration> {
    const { record, clock } = this.#options;
    const described = (await this.machineState()) as object;
    // The guest runs while its memory is saved, and may panic.
    const machine = (): MachineState =>
      ({ ...described, pending: pendingOf(record(), clock.now()) }) as MachineState;
    const writer = await outgoingMemory(this.#options, to, machine, () => {
      const qmp = this.#connectedQmp();
      qmp?.execute('stop').catch(() => undefined); // if it fails, the object becomes full
      return qmp !== null;
    });
    const sent = await this.#send(writer.open, { autoConverge: false }).catch((error: unknown) => {
      writer.close();
      throw error;
    });
    this.#isSaving = true;
    return { ...sent, finish: () => Promise.all([sent.finish(), writer.saved]).then(() => {}) };
  }

  async #send(
    open: (status: MigrationStatus) => Promise<OutgoingTransfer>,
    limits: MigrationLimits,
  ): Promise<OutgoingMigration> {
    const { vm, machine, record, save, qmp, betweenChanges } = this.#options;
    if (this.isActive) throw new HoldfastError('conflict', `VM ${vm} is being migrated already`);
    // QEMU would send a guest that lingers, and whoever loads it would start its processors.
    if (record()?.ends !== undefined)
      throw new HoldfastError('not-running', `VM ${vm} has powered itself off`);
    const status = this.#newStatus();
    this.#isFinishing = false;
    const abort = (): Promise<void> => this.#abort(status);
    try {
      await betweenChanges(() => assertUnchanged(this.#options, this.#described));
      // An earlier daemon may have left it on.
      if (machine.canEncrypt) await this.#stopEncrypting();
      await this.#options.settleBitmaps();
      const transfer = await open(status);
      this.#transfer = transfer;
      await save({ migration: 'stopped' });
      if (missesWrites(this.#described)) await qmp().execute('stop');
      await beginTransfer(this.#options, status, transfer, limits);
    } catch (error) {
      await abort();
      throw asHoldfastError(error, 'guest-failed');
    }
    return {
      progress: () => status.progress(),
      allowDowntime: async (limitMs) => {
        await qmp().execute('migrate-set-parameters', { 'downtime-limit': limitMs });
      },
      liftBandwidthLimit: async () => {
        await qmp().execute('migrate-set-parameters', { 'max-bandwidth': unlimitedBytesPerSecond });
      },
      converged: () => status.until('pre-switchover'),
      finish: async () => {
        await status.until('pre-switchover');
        await forUnsentNetworks(this.#options, async ({ nic }) => {
          status.assertAlive();
          await unplugBackend(qmp(), nic.name);
        });
        status.assertAlive();
        this.#isFinishing = true;
        await qmp()
          .execute('migrate-continue', { state: 'pre-switchover' })
          .catch((error: Error) => status.fail(error.message));
        await status.until('completed');
      },
      abort,
    };
  }

  #encrypt(endpoint: 'client' | 'server', encryption: Encryption): Promise<void> {
    this.#isEncrypting = true;
    return this.#options.betweenChanges(() =>
      enableEncryption(this.#options, endpoint, encryption),
    );
  }

  #stopEncrypting(): Promise<void> {
    this.#isEncrypting = false;
    return this.#options.betweenChanges(() => disableEncryption(this.#options));
  }

  /** For a guest that was started to receive this machine. Rejects if it turns out to be a different one. */
  async receive(source: HostId | MemoryLoader, machine: RunningMachine): Promise<void> {
    const { vm, host, qmp } = this.#options;
    const { facts } = await describeMachine(this.#options);
    const mismatch = cpuMismatch(machine.facts ?? {}, facts ?? {}, host);
    if (mismatch !== null) throw cannotReceive(vm, host, mismatch);
    // Disk images stay untouched until the processors start: the source may still take the guest back.
    await setCapabilities(qmp(), { events: true, 'late-block-activate': true });
    const encryption = await acceptEncryption(qmp(), machine.encryption);
    if (encryption !== undefined) await this.#encrypt('server', encryption);
    if (this.#options.machine.canEncrypt) await listenForState(this.#options);
    const status = this.#newStatus();
    const transfer =
      encryption === undefined
        ? this.#plainStream(source, status)
        : incomingChannels(this.#options, status, this.#streams(), encryption);
    this.#transfer = transfer;
    this.#incoming = {
      endpoint: {
        ...(transfer.endpoint as object),
        takesPending: true,
      },
      ...(transfer.progress && { progress: transfer.progress }),
      received: async () => {
        await status.until('completed');
        if (encryption?.multifdChannels) await status.assertIntact(qmp());
      },
      activate: (epoch, deadlineMs, later) => {
        const pending = (later as Pending | undefined) ?? machine.pending ?? {};
        return this.#activate(status, { ...machine, pending }, epoch, deadlineMs);
      },
    };
  }

  #plainStream(source: HostId | MemoryLoader, status: MigrationStatus): IncomingTransfer {
    const { receiveSocket } = this.#options.files;
    return typeof source === 'string'
      ? incomingStream((onStream) => this.#streams().expect(source, onStream), receiveSocket)
      : incomingMemory(source, status, receiveSocket);
  }

  async #activate(
    status: MigrationStatus,
    { hasSentHeartbeat: heard, hasAgentStopped: mute, pending = {} }: RunningMachine,
    epoch: Epoch,
    deadlineMs: number,
  ): Promise<void> {
    const { vm, clock, save, setDeadline, activated } = this.#options;
    status.assertAlive();
    if (this.#status !== status || !status.hasReached('completed')) {
      throw new HoldfastError('conflict', `VM ${vm} has no received state to activate`);
    }
    await setDeadline(deadlineMs);
    const arrived = { activatedEpoch: epoch, heard, mute, ...toLaunchChange(pending, clock.now()) };
    await save({ migration: 'stopped', ...arrived }, activationTimeoutMs);
    this.#incoming = null;
    this.#end();
    await this.#run();
    activated();
  }

  async #abort(status: MigrationStatus): Promise<void> {
    if (this.#status === status) {
      status.fail('it was aborted');
      this.#end();
    }
    await this.#run();
  }

  #end(): void {
    this.#transfer?.close();
    this.#transfer = null;
    this.#status = null;
    this.#isSaving = false;
    this.#shouldRun = this.#options.record()?.migration === 'stopped';
  }

  /** Resolves when the processors run, or when the guest has been paused or has exited. */
  async #run(): Promise<void> {
    while (this.#shouldRun && this.#options.isRunning()) {
      this.#running ??= startProcessors({
        ...this.#options,
        isFinishing: () => this.#isFinishing,
        onRunning: () => (this.#shouldRun = false),
      }).finally(() => {
        this.#running = null;
      });
      await this.#running;
    }
    if (this.#isEncrypting && this.#status === null && !this.#shouldRun) {
      this.#stopEncrypting().catch(() => undefined); // the next migration repeats it
    }
  }

  #newStatus(): MigrationStatus {
    const { vm, clock } = this.#options;
    this.#status = new MigrationStatus({ vm, clock, qmp: () => this.#connectedQmp() });
    return this.#status;
  }

  #connectedQmp(): QmpClient | null {
    return valueOr(() => this.#options.qmp(), null);
  }

  #streams(): MigrationStreams {
    const { host, streams } = this.#options;
    if (streams === undefined) throw guestFailed(`${host} has no network for migrations`);
    return streams;
  }
}
