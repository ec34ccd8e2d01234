// The states and limits of tasks: long operations, as users and other hosts see them.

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

export function hasTaskEnded({ state }: { readonly state: TaskState }): boolean {
  return state !== 'queued' && state !== 'running';
}

/** The operators of a project may cancel what they can begin: backups and restores, but no migration. */
export function mayMemberCancel(task: {
  readonly kind: string;
  readonly cancelRole: string | null;
}): boolean {
  if (task.cancelRole !== 'admin') return task.kind !== 'vm.migrate';
  return task.kind === 'backup.create' || task.kind === 'backup.restore';
}
