// Passes a VM's lock from the source of a live migration to its target. The source lets its lease lapse, so voters treat
// the takeover like any other. A ticket in the VM's record ties the takeover to one copy of the guest's memory.

import { HoldfastError, isError } from '../../model/errors.ts';
import { haService, protectionKey, protectionOf } from '../../model/ha/protection.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { isQuorum, type NamespaceRecord, votersOf } from '../../model/record.ts';
import { detachedKey, runnerService, startedWithKey } from '../../model/vm/vm.ts';
import type { TransferTicket } from '../api/lock-transfer.ts';
import type { LockOptions } from '../api/locks.ts';
import { requireVm } from '../directory/directory.ts';
import { assertSupportedWithDisks } from '../directory/needs.ts';
import type { LockParts } from './parts.ts';
import { isLockedBy, withLockTaken, withMetadata } from './record-edits.ts';
import { type StoredTicket, ticketIn, ticketKey } from './ticket.ts';

type TransferParts = Pick<
  LockParts,
  | 'self'
  | 'clock'
  | 'log'
  | 'probe'
  | 'timings'
  | 'directory'
  | 'records'
  | 'holder'
  | 'heartbeats'
  | 'locks'
>;

export class LockTransfer {
  readonly #parts: TransferParts;
  /** Called when the lease of a lock that was just taken over is valid, or lost. */
  readonly #awaited = new Map<VmId, () => void>();

  constructor(parts: TransferParts) {
    this.#parts = parts;
    const decided = (vm: VmId) => this.#awaited.get(vm)?.();
    parts.holder.onLease({ extended: decided, lapsed: decided, regained: decided, lost: decided });
  }

  /** The target writes the ticket itself. So it knows early that it can change the record, and its takeover needs no
   * prepare phase. */
  async requestTicket(vm: VmId, from: HostId, epoch: Epoch): Promise<TransferTicket> {
    const { self, directory, records } = this.#parts;
    const record = await records.changeNamespace(vm, (current) => {
      assertSupportedWithDisks(directory, current);
      if (!isLockedBy(current, from, epoch)) {
        throw new HoldfastError('conflict', `${from} does not hold the lock of VM ${current.name}`);
      }
      const ticket: StoredTicket = { epoch, to: self, serial: current.revision + 1 };
      return withMetadata(current, runnerService, ticketKey, ticket);
    });
    return { vm, from, epoch, serial: (ticketIn(record) as StoredTicket).serial };
  }

  yieldLock(vm: VmId, epoch: Epoch): Promise<void> {
    const { self, clock, timings, directory, holder, heartbeats } = this.#parts;
    return new Promise((resolve, reject) => {
      const record = requireVm(directory, vm, self);
      const fail = (why: string) => reject(new HoldfastError('inaccessible', why));
      if (!holder.yield(vm, epoch)) return fail(`${self} has no valid lease`);
      const timer = clock.after(timings.registerTimeoutMs, () =>
        fail('no quorum of its voters responds'),
      );
      const told = new Set<HostId>();
      const voters = votersOf(record).map(({ host }) => host);
      heartbeats.beatAcknowledged(voters, (host) => {
        told.add(host);
        if (!isQuorum(record, (voter) => told.has(voter.host))) return;
        timer.cancel();
        resolve();
      });
    });
  }

  async takeOver(
    ticket: TransferTicket,
    onTaken: (epoch: Epoch) => void,
    set?: LockOptions['set'],
  ): Promise<void> {
    const { self, log, probe, records, holder, locks } = this.#parts;
    const { vm } = ticket;
    await locks.whileTaking(vm, async () => {
      try {
        const record = await records.changeNamespace(vm, (current) => {
          const taken = transferred(current, ticket, self);
          return set === undefined ? taken : withMetadata(taken, set.service, set.key, set.value);
        });
        const { epoch } = record.lock;
        probe.reached({ at: 'lock.taken', vm, epoch, byHa: false });
        onTaken(epoch);
        await this.#hold(record);
        log.info(`took over the lock of ${record.name} from ${ticket.from}`, { vm, epoch });
      } catch (error) {
        // Whether or not the record names this host now, nothing of the VM runs here.
        holder.drop(vm);
        throw error;
      }
    });
  }

  async revokeTicket(vm: VmId, epoch: Epoch): Promise<void> {
    const { self, directory, holder, heartbeats, locks } = this.#parts;
    try {
      await locks.changeLocked(vm, epoch, withoutTicket);
    } catch (error) {
      if (isError(error, 'fenced')) holder.lost(vm, epoch);
      throw error;
    }
    if (!holder.reclaim(vm, epoch)) return;
    heartbeats.beatNow(votersOf(requireVm(directory, vm, self)).map(({ host }) => host));
  }

  wasUsed({ vm, serial }: TransferTicket): boolean {
    const record = this.#parts.directory.namespace(vm);
    const stored = record === null ? undefined : ticketIn(record);
    return stored?.serial === serial && stored.isUsed === true;
  }

  /** The guest is paused meanwhile, so this does not poll. */
  #hold(record: NamespaceRecord): Promise<void> {
    const { clock, timings, holder, locks } = this.#parts;
    const { vm } = record;
    return new Promise((resolve, reject) => {
      const decide = () => {
        timer.cancel();
        this.#awaited.delete(vm);
        if (holder.deadline(vm) !== null) return resolve();
        const why = holder.isHeld(vm)
          ? 'no quorum of its voters confirmed the lease in time'
          : 'another host has taken its lock';
        reject(new HoldfastError('inaccessible', why));
      };
      const timer = clock.after(timings.changeTimeoutMs, decide);
      this.#awaited.set(vm, decide);
      locks.hold(record);
    });
  }
}

/** The same record if it has no ticket for its present lock. */
function withoutTicket(record: NamespaceRecord): NamespaceRecord {
  if (ticketIn(record)?.epoch !== record.lock.epoch) return record;
  const { [ticketKey]: _, ...others } = record.metadata[runnerService] ?? {};
  return { ...record, metadata: { ...record.metadata, [runnerService]: others } };
}

/** The record with the lock taken by `to`. It is the same guest, so all that is noted under its epoch moves to the new
 * one: its protection, the definition that it was started with, and the disks that it lacks. */
function transferred(
  current: NamespaceRecord,
  ticket: TransferTicket,
  to: HostId,
): NamespaceRecord {
  const stored = ticketIn(current);
  const isValid = stored?.serial === ticket.serial && stored.to === to;
  if (!isValid || !isLockedBy(current, ticket.from, ticket.epoch)) {
    throw new HoldfastError('conflict', `${ticket.from} no longer offers the lock`);
  }
  const used = withMetadata(current, runnerService, ticketKey, { ...stored, isUsed: true });
  let record = withLockTaken(used, to, undefined);
  const { epoch } = record.lock;
  for (const key of [startedWithKey, detachedKey]) {
    const noted = current.metadata[runnerService]?.[key] as Record<string, JsonValue> | undefined;
    if (noted?.['epoch'] !== ticket.epoch) continue;
    record = withMetadata(record, runnerService, key, { ...noted, epoch });
  }
  const protection = protectionOf(current);
  if (protection?.protected !== true) return record;
  return withMetadata(record, haService, protectionKey, { ...protection, epoch });
}
