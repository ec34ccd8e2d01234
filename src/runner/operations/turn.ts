// One operation's claim to a VM, from its request to its end.

import {
  type OperationKind,
  type OperationRule,
  operationRules,
} from '../../model/operations/conflicts.ts';
import { Control } from '../../model/operations/control.ts';
import { type Hold, holdEnded, type Operation } from './held.ts';

export class Turn {
  readonly kind: OperationKind;
  readonly rule: OperationRule;
  readonly control: Control;
  /** It takes or holds the lock of a stopped VM. */
  isOffline = false;
  end: () => void = () => {};
  readonly ended = new Promise<void>((resolve) => {
    this.end = resolve;
  });
  /** Not the requester's token: after an interruption, its task may want to begin again. */
  readonly #token = new Control();
  #isCommitted = false;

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

  /** Does nothing if it is too late. */
  interrupt(why: string): void {
    if (!this.#isCommitted) this.#token.cancel(why);
  }

  assertWanted(): void {
    this.#token.assertWanted();
  }

  on(hold: Hold): Operation {
    const obstacle: Operation['obstacle'] = () =>
      this.#token.cancellation ?? (hold.isOver() ? holdEnded() : null);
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
