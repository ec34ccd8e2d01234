// The source's side of the lock transfer: pause the guest, yield the lock, and learn who has it afterwards.
//
// From the pause on, the guest runs here again only after its ticket is revoked. The VM's register orders the
// revocation and the target's takeover, and only the first of them succeeds.

import { asHoldfastError, isError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { pause, settlesWithin } from '../../ports/clock.ts';
import type { Guest } from '../../ports/guests.ts';
import type { TransferTicket } from '../../storage/api/storage.ts';
import type { RunnerContext } from '../context.ts';
import type { LocalVm } from '../local-vms.ts';
import type { SharedParts } from '../parts.ts';
import type { Abort } from './abort.ts';
import type { Arrived, Attempt, MigrationMessages } from './messages.ts';

/** How long the VM stays in this host's list after the target has answered. The target's list may be sent a little later. */
const stillListedMs = 250;
/** How long a source that is cut off tries to learn what became of a guest that it has lost. */
const inquiryMs = 60_000;
const resumePollMs = 10;

export type TransferEnd =
  /** `resumedAtMs`: when the guest's processors were started on the target; null if unknown. */
  | { readonly is: 'arrived'; readonly resumedAtMs: number | null }
  /** The target has not taken the lock, and never will. */
  | { readonly is: 'kept' }
  | { readonly is: 'lost'; readonly error: string };

interface Transfer extends Pick<SharedParts, 'vms' | 'fencing'> {
  readonly entry: LocalVm;
  readonly guest: Guest;
  readonly to: HostId;
  readonly ticket: TransferTicket;
  readonly attempt: Attempt;
  readonly abort: Abort;
  /** Called just before the target is told to take the lock. */
  readonly onOffered: () => void;
  /** Ends the stream, and has the target discard its copy. */
  readonly rollBack: () => Promise<void>;
}

export class SourceTransfer {
  readonly #context: RunnerContext;
  readonly #transfer: Transfer;
  readonly #peer: TypedPeer<MigrationMessages>;
  /** The target's answer to the commit, or null if none came. Null itself until the commit is sent. */
  #answer: Promise<TransferEnd | null> | null = null;

  constructor(context: RunnerContext, transfer: Transfer) {
    this.#context = context;
    this.#transfer = transfer;
    this.#peer = typedPeer<MigrationMessages>(context.peer);
  }

  /** Never rejects. */
  async run(): Promise<TransferEnd> {
    const { clock, timings } = this.#context;
    const { vms, entry, fencing, abort, rollBack } = this.#transfer;
    entry.isYielded = true;
    this.#reportIfStillPaused();
    await this.#offer().catch((error: unknown) => abort.signal(asHoldfastError(error).reason));
    if (await this.#revoke()) {
      entry.isYielded = false;
      // Queued before the rollback, which may wait for a target that is gone.
      fencing.queueResume(entry);
      await Promise.all([rollBack(), this.#awaitResume()]);
      return { is: 'kept' };
    }
    const end = await this.#outcome();
    vms.unlistAfter(entry.vm, end.is === 'arrived' ? stillListedMs : 0);
    // The guest's process is gone when the migration has ended, so that the VM can come back at once.
    await settlesWithin(clock, timings.changeTimeoutMs, entry.steps.idle());
    return end;
  }

  /** Resolves when the lock is lost, or the target is unlikely to take it. */
  async #offer(): Promise<void> {
    const { storage, clock, timings } = this.#context;
    const { entry, guest, to, attempt, abort, onOffered } = this.#transfer;
    await guest.pause();
    if (guest.state !== 'paused') throw new Error('the guest has ended');
    abort.assertNone();
    await abort.unless(storage.yieldLock(entry.vm, entry.epoch));
    this.#reached('migration.yielded');
    abort.assertNone();
    onOffered();
    const commit = {
      ...attempt,
      isReady: entry.heartbeat.isReady,
      wasHeard: entry.heartbeat.hasResponded,
      hasAgentStopped: guest.hasAgentStopped,
      addresses: entry.addresses,
      ...(guest.pending !== undefined && { pending: guest.pending }),
      ...(entry.service.status && { service: entry.service.status }),
    };
    this.#answer = this.#peer.ask(to, 'migration.commit', commit, 4 * timings.changeTimeoutMs).then(
      (arrived) => {
        if (!arrived.isRunning) abort.signal(arrived.error);
        return this.#endOf(arrived);
      },
      (error: unknown) => {
        abort.signal(asHoldfastError(error).reason);
        return null;
      },
    );
    const waitMs = timings.leaseDurationMs / 2;
    await settlesWithin(clock, waitMs, Promise.race([this.#answer, abort.signalled]));
    abort.signal(`${to} did not take over within ${waitMs / 1000} s`);
  }

  /** Tries until the register has decided, or the guest has ended here. Returns whether this host still has the lock. */
  async #revoke(): Promise<boolean> {
    const { storage, clock, log, timings } = this.#context;
    const { vms, entry, ticket } = this.#transfer;
    if (!entry.isLost) this.#reached('migration.revoking');
    while (!entry.isLost && !vms.isClosed) {
      try {
        await storage.revokeTicket(ticket.vm, ticket.epoch);
        this.#reached('migration.revoked');
        return true;
      } catch (error) {
        if (isError(error, 'fenced') || entry.life.is('stopping')) break;
        log.debug(`${entry.name}: its ticket is not revoked yet: ${String(error)}`);
        await pause(clock, timings.heartbeatIntervalMs);
      }
    }
    return false;
  }

  /** Waits a limited time. Whoever has cancelled the migration goes on at its end, and would find a guest that can
   * neither be shut down nor be prepared for a restart of the daemon. */
  async #awaitResume(): Promise<void> {
    const { clock, timings } = this.#context;
    const { vms, entry, guest } = this.#transfer;
    const untilMs = clock.now() + timings.suspectAfterMs;
    while (guest.state === 'paused' && !vms.isStopping(entry) && clock.now() < untilMs) {
      await pause(clock, resumePollMs);
    }
    await settlesWithin(clock, Math.max(0, untilMs - clock.now()), entry.steps.idle());
  }

  /** HA sees no pause during a lock transfer. One that lasts becomes an ordinary lapse: other hosts may restart the VM, and
   * its isolation response applies. */
  #reportIfStillPaused(): void {
    const { clock, timings } = this.#context;
    const { vms, entry, fencing } = this.#transfer;
    entry.yieldTimer?.cancel();
    entry.yieldTimer = clock.after(timings.leaseDurationMs - timings.safetyMarginMs, () => {
      const isPaused = entry.life.is('running') && entry.guest?.state === 'paused';
      if (isPaused && vms.isCurrent(entry)) fencing.lapsed(entry.vm, () => {});
    });
  }

  /** What became of the guest, after it has ended here. Only reports depend on this. */
  async #outcome(): Promise<TransferEnd> {
    const { clock, timings } = this.#context;
    const { vms, to, attempt, abort } = this.#transfer;
    if (this.#answer === null) return { is: 'lost', error: abort.reason ?? 'the lock was lost' };
    const answer = await this.#answer;
    if (answer !== null) return answer;
    const sinceMs = clock.now();
    while (clock.now() - sinceMs < inquiryMs && !vms.isClosed) {
      const asked = this.#peer.ask(to, 'migration.outcome', attempt, timings.changeTimeoutMs);
      const arrived = await asked.catch(() => null);
      if (arrived !== null) return this.#endOf(arrived);
      // By then the lease of a target that has died is over.
      const isLeaseTelling = clock.now() - sinceMs > timings.leaseDurationMs;
      const end = isLeaseTelling ? await this.#outcomeByLock() : null;
      if (end !== null) return end;
      await pause(clock, timings.heartbeatIntervalMs);
    }
    return { is: 'lost', error: `it is unknown whether ${to} has resumed it` };
  }

  /** Null: the voters do not answer. */
  async #outcomeByLock(): Promise<TransferEnd | null> {
    const { storage } = this.#context;
    const { to, ticket } = this.#transfer;
    const lock = await storage.lockStatus(ticket.vm).catch(() => null);
    if (lock === null) return null;
    if (!storage.wasTicketUsed(ticket)) {
      return { is: 'lost', error: `it ended before ${to} had taken over` };
    }
    const isHeld = lock.holder === to && lock.epoch === ticket.epoch + 1 && lock.remainingMs > 0;
    if (isHeld) return { is: 'arrived', resumedAtMs: null };
    return { is: 'lost', error: `${to} failed after it had taken the lock` };
  }

  #endOf(arrived: Arrived): TransferEnd {
    if (!arrived.isRunning) return { is: 'lost', error: arrived.error };
    return { is: 'arrived', resumedAtMs: this.#context.clock.now() - arrived.ranForMs };
  }

  #reached(at: 'migration.yielded' | 'migration.revoking' | 'migration.revoked'): void {
    const { to, ticket } = this.#transfer;
    this.#context.probe.reached({ at, vm: ticket.vm, from: ticket.from, to });
  }
}
