// One operation's claim to a VM, from its request to its end.

import { HoldfastError } from '../../model/errors.ts';
import {
  isRepeatable,
  type OperationKind,
  type OperationRule,
  operationRules,
} from '../../model/operations/conflicts.ts';
import { Control, VmMoved } from '../../model/operations/control.ts';
import { type Hold, holdEnded, type Operation } from './held.ts';

export class Turn {
  readonly kind: OperationKind;
  readonly rule: OperationRule;
  readonly control: Control;
  /** It takes or holds the lock of a stopped VM. */
  isOffline = false;
  readonly #ended = Promise.withResolvers<void>();
  readonly ended = this.#ended.promise;
  readonly end = this.#ended.resolve;
  /** Not the requester's token: after an interruption, its task may want to begin again. */
  readonly #token = new Control();
  #isCommitted = false;
  #isDisplaced = false;

  constructor(kind: OperationKind, control: Control) {
    this.kind = kind;
    this.rule = operationRules[kind];
    this.control = control;
    control.onCancel(({ message }) => this.interrupt(message));
  }

  /** Such as "it is being backed up (task h1.7f3a)". */
  get text(): string {
    const { task } = this.control;
    return task === undefined ? this.rule.busy : `${this.rule.busy} (task ${task})`;
  }

  /** Its task, while that can be cancelled. */
  get cancellableTask(): string | undefined {
    return this.#isCommitted || this.#token.cancellation !== null ? undefined : this.control.task;
  }

  /** Does nothing if it is too late. */
  interrupt(why: string): void {
    if (!this.#isCommitted) this.#token.cancel(why);
  }

  /** Interrupts it for a start, stop, reboot or urgent migration. If it only reads, its task then begins it again.
   * Returns false if it was too late, or had been interrupted before. */
  displace(why: string): boolean {
    const isFirst = this.#token.cancellation === null;
    this.#isDisplaced ||= isFirst;
    this.interrupt(why);
    return isFirst && !this.#isCommitted;
  }

  assertWanted(): void {
    const found = this.#obstacle(null);
    if (found !== null) throw found;
  }

  #obstacle(hold: Hold | null): HoldfastError | null {
    const { cancellation } = this.#token;
    const found = cancellation ?? (hold?.isOver() ? holdEnded() : null);
    // Not after a crash, which the operation itself may have caused.
    const isDisplaced = cancellation ? this.#isDisplaced : hold?.running?.entry.exit === 'clean';
    if (found === null || !isDisplaced || !isRepeatable(this.kind)) return found;
    return new HoldfastError(found.code, found.message, { hint: '', cause: new VmMoved() });
  }

  on(hold: Hold): Operation {
    const obstacle: Operation['obstacle'] = () => this.#obstacle(hold);
    const assertWanted = (): void => {
      const found = obstacle();
      if (found !== null) throw found;
    };
    return {
      ...hold,
      obstacle,
      assertWanted,
      onCancel: (listener) => this.#token.onCancel(listener),
      report: this.control.reportBytes,
      commit: () => {
        assertWanted();
        this.control.commit(this.rule.finalStep ?? 'it is almost done');
        this.#isCommitted = true;
      },
    };
  }
}
