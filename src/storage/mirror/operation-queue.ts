// The writes and flushes that a replica has not acknowledged yet. Each is resent whenever the component is reopened.
// Writes in flight never overlap, so resending is idempotent.

import type { HoldfastError } from '../../model/errors.ts';
import { inBlocks, type Timings } from '../../model/limits.ts';
import { LinkedList, type ListNode } from '../../model/primitives/linked-list.ts';
import type { Component } from '../../model/record.ts';
import type { TypedPeer } from '../../peer/typed-peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type { ComponentMessages } from '../block/messages.ts';
import { sliceBytes } from '../block/stream-window.ts';
import type { Durability } from './durability.ts';
import { isRefusal } from './replica-errors.ts';
import { SendWindow } from './send-window.ts';
import { toAll } from './to-all.ts';

type OperationType = 'component.write' | 'component.zero' | 'component.flush';

/** The fields of a request other than component and token, which are added each time it is sent. */
type FieldsOf<Type extends OperationType> = Type extends unknown
  ? Omit<ComponentMessages[Type]['request'], 'component' | 'token'>
  : never;

export interface Operation extends ListNode {
  readonly type: OperationType;
  fields: FieldsOf<OperationType>;
  readonly bytes: Uint8Array;
  readonly fua: boolean;
  /** For a flush: the number of writes acknowledged before it was submitted. */
  readonly covers: number;
  readonly done: () => void;
  /** Called instead of `done` if the device rejects the operation and the replica is kept. Null: the operation is
   * resent until the device accepts it. */
  readonly refused: (() => void) | null;
}

/** The parts of the replica that its requests need. */
export interface ReplicaLink {
  readonly peer: TypedPeer<ComponentMessages>;
  readonly clock: Clock;
  readonly timings: Timings;
  component(): Component;
  token(): string;
  isReady(): boolean;
  hasEnded(): boolean;
  /** The device has refused an operation. Returns whether the replica stays all the same. */
  onRefused(error: HoldfastError): boolean;
  onFault(error: HoldfastError, sentAtMs: number): void;
}

/** Delay between retries on the last replica of a disk, whose device may be full. */
export const lastReplicaRetryMs = 500;

export class OperationQueue {
  /** See `Replica.isRefusing`. */
  isRefusing = false;
  /** How often all outstanding operations were sent again. */
  private resends = 0;
  private readonly outstanding = new LinkedList<Operation>();
  private readonly window = new SendWindow<Operation>((operation) => this.send(operation));
  private readonly durability: Durability;
  private readonly link: ReplicaLink;

  constructor(durability: Durability, link: ReplicaLink) {
    this.durability = durability;
    this.link = link;
  }

  /** Call this when the component has been reopened. */
  resendAll(): void {
    this.window.clear();
    this.resends += 1;
    for (const operation of this.outstanding.all()) this.window.send(operation);
  }

  /** Gives up all operations, and returns them without calling them back. */
  removeAll(): Operation[] {
    this.window.clear();
    return this.outstanding.removeAll();
  }

  /** Submits a write of plain data. In a narrow window it is cut into equal slices, no two of which share a block. */
  write(
    fields: FieldsOf<'component.write'>,
    bytes: Uint8Array,
    done: () => void,
    refused: Operation['refused'],
  ): void {
    const { offset, fua } = fields;
    const count = Math.ceil(bytes.length / sliceBytes());
    // Each slice of a FUA write would need its own sync.
    if (count < 2 || fua || !this.window.isNarrow)
      return this.submit('component.write', fields, bytes, fua, 0, done, refused);
    const startOf = (slice: number): number =>
      slice === 0 ? 0 : inBlocks(offset + (slice * bytes.length) / count) - offset;
    let outcome = done;
    const submitSlice = (slice: number, landed: () => void): void => {
      const from = startOf(slice);
      const part = bytes.subarray(from, startOf(slice + 1));
      const sliceRefused = (): void => {
        outcome = refused ?? done;
        landed();
      };
      const at = { ...fields, offset: offset + from };
      this.submit('component.write', at, part, false, 0, landed, refused && sliceRefused);
    };
    toAll([...Array(count).keys()], submitSlice, () => outcome());
  }

  submit<Type extends OperationType>(
    type: Type,
    fields: FieldsOf<Type>,
    bytes: Uint8Array,
    fua: boolean,
    covers: number,
    done: () => void,
    refused: Operation['refused'] = null,
  ): void {
    const operation = {
      type,
      fields,
      bytes,
      fua,
      covers,
      done,
      refused,
      previous: null,
      next: null,
    };
    this.outstanding.add(operation);
    if (this.link.isReady()) this.window.send(operation);
  }

  /** Returns false if the replica is not ready. The operation is then sent when the component is reopened. */
  private send(operation: Operation): boolean {
    // The buffer of an operation that has ended may have been reused.
    if (!this.link.isReady() || !this.outstanding.has(operation)) return false;
    const { timings, clock } = this.link;
    const sentAtMs = clock.now();
    const { resends, durability } = this;
    const token = this.link.token();
    const body = { component: this.link.component().id, token, ...operation.fields };
    this.link.peer.request(
      this.link.component().host,
      operation.type,
      body,
      operation.bytes,
      timings.componentTimeoutMs,
      (error, answer) => {
        if (error === null && operation.type === 'component.write')
          this.window.acknowledged(operation, answer, clock.now() - sentAtMs);
        this.window.answered(operation);
        if (this.link.hasEnded() || !this.outstanding.has(operation)) return;
        if (error !== null) {
          durability.failed(error);
          // An error for an older token says nothing: the operation has been sent again since.
          if (token === this.link.token()) this.onOperationError(operation, error, sentAtMs);
          return;
        }
        // The reopen has overtaken this answer on another path. If the operation were completed now, its latest attempt
        // could land after a later write to the same blocks, or after a flush.
        if (resends !== this.resends) return;
        if (operation.type === 'component.flush' || operation.fua) durability.confirm(sentAtMs);
        this.outstanding.remove(operation);
        if (operation.type === 'component.flush') {
          durability.flushed(operation.covers, answer);
        } else {
          this.isRefusing = false;
          if (!operation.fua) durability.acknowledgedWrites += 1;
        }
        operation.done();
      },
    );
    return true;
  }

  private onOperationError(operation: Operation, error: HoldfastError, sentAtMs: number): void {
    const { refused, type } = operation;
    // A failed sync is not a mere refusal: it puts more than this operation in doubt.
    const isRefused = isRefusal(error);
    if (error.code === 'disk-full') this.durability.confirm(sentAtMs);
    const mayStay = isRefused && (refused !== null || type === 'component.flush');
    if (!mayStay || !this.link.onRefused(error)) return this.link.onFault(error, sentAtMs);
    this.isRefusing = true;
    if (refused !== null) {
      this.outstanding.remove(operation);
      return refused();
    }
    // The replica can still be read. The flush is retried until the device accepts it.
    operation.fields = { ...operation.fields, isLast: true };
    const token = this.link.token();
    this.link.clock.after(lastReplicaRetryMs, () => {
      const isSame = !this.link.hasEnded() && this.link.isReady() && token === this.link.token();
      if (isSame && this.outstanding.has(operation)) this.window.send(operation);
    });
  }
}
