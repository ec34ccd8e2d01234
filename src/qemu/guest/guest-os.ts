// What is known of a guest's operating system. The heartbeat port or the QEMU guest agent shows that it is alive; QEMU
// reports its panics, its resets and its watchdog. The launch record keeps all this for a later daemon.

import { HoldfastError } from '../../model/errors.ts';
import type { Guest, GuestEvent } from '../../ports/guests.ts';
import { AgentPort } from '../agent/agent-port.ts';
import { HeartbeatReader } from '../agent/heartbeat.ts';
import { isHeld } from '../qmp/holds.ts';
import { isAgentPortOpen } from '../qmp/report-ports.ts';
import { guestFailed } from '../run-files.ts';
import type { GuestAccess } from './access.ts';
import { runUntilDumped } from './crash-dump.ts';
import { type LaunchChange } from './launch-file.ts';

interface GuestOsOptions extends GuestAccess {
  readonly hasAgentPort: boolean;
  state(): Guest['state'];
  isReleased(): boolean;
  saveInBackground(change: LaunchChange): void;
  emit(event: GuestEvent): void;
  onHeartbeat(): void;
}

/** QEMU reopens the ports of a migrated guest one by one, after its processors have started. */
const portsReopenMs = 1000;

export class GuestOs {
  readonly heartbeat: HeartbeatReader;
  readonly agent: AgentPort | undefined;
  readonly #guest: GuestOsOptions;
  /** Until then closed ports say nothing about the guest. */
  #portsKnownAtMs = 0;
  #isPanicReported = false;

  constructor(guest: GuestOsOptions) {
    this.#guest = guest;
    this.heartbeat = new HeartbeatReader({
      path: guest.files.heartbeatSocket,
      clock: guest.clock,
      log: guest.log,
      onLine: (line) => this.#onHeartbeat(line),
    });
    this.agent = guest.hasAgentPort ? this.#createAgent(guest) : undefined;
  }

  stopListening(): void {
    this.heartbeat.stop();
    this.agent?.stop();
  }

  onMigrated(): void {
    this.#portsKnownAtMs = this.#guest.clock.now() + portsReopenMs;
  }

  onPortsClosed(): void {
    const guest = this.#guest;
    if (!this.#isHeard || guest.isMigrating() || guest.clock.now() < this.#portsKnownAtMs) return;
    guest.saveInBackground({ mute: true });
    guest.emit({ type: 'mute' });
  }

  onWatchdogExpired(): void {
    this.#guest.saveInBackground({ watchdogExpired: true });
    this.#guest.emit({ type: 'watchdog' });
  }

  onReset(): void {
    const { record, saveInBackground, emit } = this.#guest;
    this.endDump();
    if (record()?.watchdogExpired === true) saveInBackground({ watchdogExpired: false });
    if (record()?.heard === true) saveInBackground({ heard: false, mute: false });
    emit({ type: 'reset' });
    this.agent?.onReset();
  }

  /** Wherever its memory went, nobody would thaw it, or know of its panic. */
  assertMayLeave(): void {
    if (this.#guest.record()?.hasPanicked === true) {
      throw new HoldfastError('conflict', `The guest of VM ${this.#guest.vm} has panicked`, {
        hint: '',
      });
    }
    if (this.agent?.mayBeFrozen !== true) return;
    const text = `The file systems of VM ${this.#guest.vm} may be frozen: its guest agent has not confirmed the thaw`;
    throw new HoldfastError('conflict', text, { hint: 'Wait for that, or reset the VM.' });
  }

  async onPanic(canContinue: boolean): Promise<void> {
    const { hasAgentPort, clock, log, record } = this.#guest;
    if (canContinue && hasAgentPort && !this.#guest.isReleased()) {
      this.#guest.emit({ type: 'dumping' });
      try {
        await this.#guest.save({ hasPanicked: true });
        const qmp = this.#guest.qmp();
        const mustStayStopped = (await isHeld(qmp, record)) || this.#guest.isMigrating();
        if (!mustStayStopped) await runUntilDumped(qmp, clock);
      } catch (error) {
        log.debug('no longer waiting for a crash dump', {
          vm: this.#guest.vm,
          error: String(error),
        });
      }
    }
    this.#reportPanic();
  }

  /** A guest that was continued after a panic has crashed, whatever it does next. */
  endDump(): void {
    if (this.#guest.record()?.hasPanicked === true) this.#reportPanic();
  }

  #reportPanic(): void {
    if (!this.#isPanicReported) this.#guest.emit({ type: 'panicked' });
    this.#isPanicReported = true;
  }

  get #isHeard(): boolean {
    const record = this.#guest.record();
    return record?.heard === true && record.mute !== true;
  }

  #onHeartbeat(line: string): void {
    if (!this.#isHeard) this.#guest.saveInBackground({ heard: true, mute: false });
    this.#guest.emit({ type: 'heartbeat', line });
    this.#guest.onHeartbeat();
  }

  #createAgent(guest: GuestOsOptions): AgentPort {
    return new AgentPort({
      vm: guest.vm,
      path: guest.files.agentSocket,
      clock: guest.clock,
      log: guest.log,
      isRunning: () => guest.state() === 'running',
      onAddresses: (addresses) => guest.emit({ type: 'addresses', addresses }),
      isPortOpen: () => isAgentPortOpen(guest.qmp()),
      isGone: () => guest.isReleased() || guest.state() === 'exited',
      onAnswer: () => this.#onHeartbeat('the guest agent answers'),
      onThawFailed: (detail) => guest.emit({ type: 'thawFailed', detail }),
      mayBeFrozen: () => guest.record()?.mayBeFrozen === true,
      record: async (mayBeFrozen) => {
        if (guest.record() === null || guest.isReleased()) {
          throw guestFailed('a freeze cannot be recorded');
        }
        await guest.save({ mayBeFrozen });
      },
    });
  }
}
