// A long operation, as users and other hosts see it. A task only reports on its operation: no decision depends on one.

import type { HostId, VmId } from '../ids.ts';
import type { JsonValue } from '../json.ts';

/** `queued`: it waits, and its progress says for what. The last three are final. */
export const taskStates = ['queued', 'running', 'succeeded', 'failed', 'cancelled'] as const;
export type TaskState = (typeof taskStates)[number];

export const taskLimits = {
  /** Ended tasks that one host keeps, and for how long. */
  maxEnded: 200,
  keepMs: 24 * 3600 * 1000,
  /** Tasks in one host's answer; those in progress come first. */
  maxListed: 500,
  /** With so many in progress, a host begins no more for clients that do not wait. */
  maxAsync: 256,
  pollMs: 500,
  maxTextLength: 500,
  requestTimeoutMs: 2000,
  /** How long a task's host may fail to answer before the outcome counts as unknown. */
  outageMs: 20_000,
} as const;

export interface TaskProgress {
  /** Null: the amount of work is not known. */
  readonly percent: number | null;
  readonly text: string;
}

export interface Task {
  readonly id: string;
  /** Such as `vm.migrate`. Later releases add kinds. */
  readonly kind: string;
  readonly title: string;
  /** The host that keeps the task; of a migration, the source. */
  readonly host: HostId;
  readonly vm: VmId | null;
  readonly vmName: string | null;
  /** Null: the request came over the Unix socket, or the user is not recorded. */
  readonly user: string | null;
  readonly state: TaskState;
  readonly progress: TaskProgress;
  /** The role that can cancel it now; null if nobody can. */
  readonly cancelRole: 'operator' | 'admin' | null;
  /** The step since which it cannot be cancelled, as a clause: "the disk has begun to grow". */
  readonly finalStep?: string;
  /** What its user should know although it has succeeded. */
  readonly warning?: string;
  /** Milliseconds since 1970. */
  readonly startedAt: number;
  readonly endedAt: number | null;
  readonly result: JsonValue;
  readonly error: { readonly code: string; readonly message: string; readonly todo: string } | null;
}

/** A host whose tasks are not in a list. */
export interface MissingHost {
  readonly host: HostId;
  readonly text: string;
}

export function hasTaskEnded({ state }: { readonly state: TaskState }): boolean {
  return state !== 'queued' && state !== 'running';
}
