// Follows QEMU's events about its guest: panic, reset, stop on error, shutdown. The QMP connection is re-established
// for as long as the guest should run. While the guest is paused, QEMU is stopped too and sends nothing.

import { isError } from '../../model/errors.ts';
import { pause, settlesWithin, type Timer } from '../../ports/clock.ts';
import type { DriverEnvironment } from '../environment.ts';
import { hasNoListener } from '../line-socket.ts';
import { assertLoadable, moduleOf } from './modules.ts';
import { QmpClient, type QmpObject, textOf } from './qmp.ts';
import { ReportPorts } from './report-ports.ts';
import { lacksOnlySpace, SpaceWait } from './space-wait.ts';

export interface MonitorOptions extends Pick<DriverEnvironment, 'clock' | 'log'> {
  readonly path: string;
  /** The VM's name, for people. */
  readonly vm: string;
  /** Whether the machine has ports whose opening and closing says something about the guest. */
  readonly hasAgentPort: boolean;
  /** The connection is made again only while this is true. */
  readonly isWanted: () => boolean;
  /** Whether the guest's processors must not be started now. */
  readonly isHeld: (client: QmpClient) => Promise<boolean>;
  /** The files that QEMU has mapped. See `mapsOf`. */
  readonly maps: () => Promise<string | null>;
  /** See `hasLoggedSignal`. */
  readonly wasSignalled: () => Promise<boolean>;
  readonly on: {
    connected(): void;
    /** The guest has neither its heartbeat port nor its agent port open. */
    portsClosed(): void;
    /** The guest's processors have stopped after a panic, or after an error of the hypervisor. Resolves with
     * whether they are to run again. */
    panicked(canContinue: boolean): Promise<boolean>;
    /** The guest's processors have stopped or started, for whatever reason. */
    processors(areStopped: boolean): void;
    /** QEMU got a command that may take this long. Returns the function to call at its end. */
    busy(forMs: number): () => void;
    deviceDeleted(): void;
    /** The guest has panicked, and goes on to write a crash dump. */
    dumpAnnounced(): void;
    watchdogExpired(): void;
    reset(): void;
    /** The guest's processors have stopped after an error of this block node. */
    ioError(node: string, reason: string): void;
    /** A write to this block node has failed. The guest has got the error, and runs on. */
    writeFailed(node: string, reason: string): void;
    /** `isOutOfSpace` has changed. */
    space(): void;
    /** QEMU has announced its shutdown. */
    shutdown(reason: string): void;
    /** The status of a migration has changed. */
    migration(status: string): void;
  };
}

type StoppedByItself = 'io-error' | 'watchdog' | 'suspended' | 'guest-panicked';

const retryMs = 250;
/** How late a port event may be: QEMU throttles the events of one port to one per second. */
const portEventDelayMs = 2000;
/** How long QEMU's last events may take to arrive after the guard has reported its exit. */
const drainTimeoutMs = 1000;

export class Monitor {
  readonly #options: MonitorOptions;
  readonly #ports = new ReportPorts();
  readonly #space: SpaceWait;
  #client: QmpClient | null = null;
  #isConnecting = false;
  #isClosed = false;
  #portCheck: Timer | null = null;
  #onDisconnected: (() => void) | null = null;
  /** Whether this was reported already: QEMU repeats it for each request, and this class after each reconnect. */
  #panic: Promise<boolean> | null = null;
  #isStoppedByError = false;
  #endReason: string | null = null;

  constructor(options: MonitorOptions) {
    this.#options = options;
    this.#space = new SpaceWait(options.clock, () => options.on.space());
  }

  get isOutOfSpace(): boolean {
    return this.#space.isWaiting;
  }

  /** Null while there is no connection. */
  get client(): QmpClient | null {
    return this.#client;
  }

  /** QEMU's shutdown reason; null if it has not announced a shutdown. */
  get endReason(): string | null {
    return this.#endReason;
  }

  ensureConnected(): void {
    if (!this.#isConnecting) void this.#connectUntilUp();
  }

  /** Continues a guest that has stopped after an error of its disks; if it is held, after the hold. */
  async continue(): Promise<void> {
    if (this.#isStoppedByError && this.#client !== null) await this.#run(this.#client, 'io-error');
  }

  /** Call this on each heartbeat. The known state of the ports may be older than the heartbeat, so it is checked again
   * a little later. */
  onHeartbeat(): void {
    if (this.#client === null || !this.#arePortsClosed) return;
    this.#portCheck ??= this.#options.clock.after(portEventDelayMs, () => {
      this.#portCheck = null;
      this.#reportClosedPorts();
    });
  }

  /** Resolves once no more events will come from a QEMU that has ended, or after a time limit. */
  async drainEvents(): Promise<void> {
    if (this.#client === null) return;
    const disconnected = new Promise<void>((resolve) => (this.#onDisconnected = resolve));
    await settlesWithin(this.#options.clock, drainTimeoutMs, disconnected);
  }

  close(): void {
    this.#isClosed = true;
    this.#client?.close();
    this.#portCheck?.cancel();
    this.#space.close();
  }

  async #connectUntilUp(): Promise<void> {
    const { isWanted } = this.#options;
    this.#isConnecting = true;
    while (!this.#isClosed && isWanted() && this.#client === null) {
      try {
        await this.#connect();
      } catch (error) {
        if (!hasNoListener(error)) await this.#onSilence(error);
        // A new QEMU takes a tenth of a second to listen.
        await pause(this.#options.clock, isError(error, 'unreachable') ? retryMs / 5 : retryMs);
      }
    }
    this.#isConnecting = false;
  }

  /** A silent QEMU may hang in a shutdown that it announced while nobody was connected. */
  async #onSilence(error: unknown): Promise<void> {
    const { vm, log, wasSignalled } = this.#options;
    log.debug('QEMU is not responding', { vm, error: String(error) });
    if (this.#endReason === null && (await wasSignalled()) && !this.#isClosed)
      this.#onEvent('SHUTDOWN', { reason: 'host-signal' });
  }

  async #connect(): Promise<void> {
    const { path, clock, log, maps, on } = this.#options;
    const client = await QmpClient.connect(
      path,
      { clock, log },
      {
        event: (name, data) => this.#onEvent(name, data),
        busy: on.busy,
        check(command, args) {
          const module = moduleOf(command, args);
          return module === null ? null : maps().then((text) => assertLoadable(module, text));
        },
        closed: () => {
          this.#client = null;
          this.#onDisconnected?.();
          void pause(this.#options.clock, retryMs).then(() => this.ensureConnected());
        },
      },
    );
    if (this.#isClosed) return client.close();
    this.#client = client;
    on.connected();
    await this.#ask(client, () => this.#catchUp(client));
  }

  /** If QEMU does not answer in time, the connection is closed, and the next one asks again. */
  async #ask(client: QmpClient, question: () => Promise<void>): Promise<void> {
    try {
      await question();
    } catch (error) {
      if (isError(error, 'timeout')) client.close();
      throw error;
    }
  }

  /** Catches up with what happened while there was no connection. */
  async #catchUp(client: QmpClient): Promise<void> {
    await this.#queryState(client);
    if (!this.#options.hasAgentPort) return;
    await this.#ports.refresh(client);
    this.#reportClosedPorts();
  }

  /** Finds out why the guest's processors have stopped, if they have. After an error of KVM they never run again, and
   * no event tells of that. */
  async #queryState(client: QmpClient): Promise<void> {
    const { vm, log } = this.#options;
    const { status } = (await client.execute('query-status')) as QmpObject;
    this.#options.on.processors(status !== 'running');
    if (status === 'guest-panicked' && (await this.#panicked(true)))
      await this.#run(client, status);
    // It lingers, and has announced that while nobody was connected.
    if (status === 'shutdown' && this.#endReason === null)
      this.#onEvent('SHUTDOWN', { reason: 'guest-shutdown' });
    if (status === 'running') this.#space.resumed();
    if (status === 'io-error') {
      if (!this.#isStoppedByError && (await lacksOnlySpace(client)))
        this.#space.stopped(() => this.#runLater(client, status, 0));
      else this.#stoppedByError({});
    }
    if (status === 'watchdog') {
      // What follows is for HA to decide, as for any hung guest.
      this.#options.on.watchdogExpired();
      await this.#run(client, status);
    }
    if (status === 'suspended') {
      log.info('the guest suspended itself; waking it up', {
        vm,
      });
      await this.#run(client, status);
    }
    if (status !== 'internal-error') return;
    log.error('the guest stopped on an internal error of the hypervisor', { vm });
    await this.#panicked(false);
  }

  /** Starts the processors of a guest that has stopped by itself, unless its status has changed since. A hold finds such a
   * guest stopped already, and so does not start it at its end. */
  async #run(client: QmpClient, from: StoppedByItself): Promise<void> {
    const { status } = (await client.execute('query-status')) as QmpObject;
    if (status !== from) return;
    if (await this.#options.isHeld(client)) this.#runLater(client, from, retryMs);
    else await client.execute(from === 'suspended' ? 'system_wakeup' : 'cont');
  }

  #runLater(client: QmpClient, from: StoppedByItself, afterMs: number): void {
    const { vm, clock, log } = this.#options;
    pause(clock, afterMs)
      .then(() => this.#ask(client, () => this.#run(client, from)))
      .catch((error: unknown) => log.debug(`cannot continue ${vm}: ${String(error)}`));
  }

  #onEvent(name: string, data: QmpObject): void {
    const { on } = this.#options;
    if (name === 'SHUTDOWN') {
      // A QEMU that has lingered announces its exit once more, with another reason.
      this.#endReason ??= textOf(data['reason'], 'unknown');
      on.shutdown(this.#endReason);
    } else if (name === 'RESET') {
      this.#panic = null;
      on.reset();
    } else if (name === 'VSERPORT_CHANGE') {
      this.#ports.changed(data);
      this.#reportClosedPorts();
    } else if (name === 'STOP' || name === 'SUSPEND') {
      on.processors(true);
      this.#stopped();
    } else if (name === 'RESUME' || name === 'WAKEUP') {
      on.processors(false);
      this.#space.resumed();
      this.#isStoppedByError = false;
      this.#panic = null;
    } else if (name === 'DEVICE_DELETED') {
      if (typeof data['device'] === 'string') on.deviceDeleted();
    } else if (name === 'MIGRATION') {
      on.migration(textOf(data['status'], 'none'));
    } else if (name === 'GUEST_PANICKED') {
      void this.#panicked(true); // the event STOP follows
    } else if (name === 'GUEST_CRASHLOADED') {
      on.dumpAnnounced();
    } else if (name === 'BLOCK_IO_ERROR' && data['action'] !== 'report') {
      if (data['nospace'] !== true) this.#stoppedByError(data); // else the event STOP follows
    } else if (name === 'BLOCK_IO_ERROR' && data['operation'] === 'write') {
      on.writeFailed(textOf(data['node-name'], ''), textOf(data['reason'], 'an I/O error'));
    }
  }

  #panicked(canContinue: boolean): Promise<boolean> {
    if (this.#panic === null || !canContinue) this.#panic = this.#options.on.panicked(canContinue);
    return this.#panic;
  }

  #stoppedByError(data: QmpObject): void {
    if (this.#isStoppedByError) return;
    this.#isStoppedByError = true;
    this.#space.close();
    this.#options.on.ioError(textOf(data['node-name'], ''), textOf(data['reason'], 'an I/O error'));
  }

  #stopped(): void {
    const client = this.#client;
    // While there is no connection nothing is asked: each new connection asks anyway. Nor is a QEMU asked that is
    // ending.
    if (client === null || this.#endReason !== null) return;
    this.#ask(client, () => this.#queryState(client)).catch((error: unknown) => {
      this.#options.log.debug('cannot query why the guest stopped', { error: String(error) });
    });
  }

  get #arePortsClosed(): boolean {
    return this.#options.hasAgentPort && this.#ports.areAllClosed;
  }

  #reportClosedPorts(): void {
    if (this.#arePortsClosed) this.#options.on.portsClosed();
  }
}
