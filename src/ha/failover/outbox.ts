// The actions that the failover machine has decided on and the master has not collected yet.

import type { Entry } from './entry.ts';
import type { Action, NoteType } from './io.ts';

export class Outbox {
  #actions: Action[] = [];

  push(action: Action): void {
    this.#actions.push(action);
  }

  /** Reports a step of a VM's failover. */
  note({ candidate, target, stage }: Entry, type: NoteType, atMs: number, text: string): void {
    const reason = type === 'waiting' && stage.name === 'waiting' ? stage.wait.reason : undefined;
    this.push({ kind: 'note', note: { type, candidate, atMs, host: target, text, reason } });
  }

  take(): Action[] {
    const actions = this.#actions;
    this.#actions = [];
    return actions;
  }
}
