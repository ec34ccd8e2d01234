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
  if (task.cancelRole !== 'admin') return !task.kind.endsWith('.migrate');
  return task.kind === 'backup.create' || task.kind === 'backup.restore';
}

interface Attempt {
  readonly kind: string;
  readonly title: string;
  readonly project?: string;
  /** Only a batch has them. Its title does not say which VMs it has. */
  readonly projects?: readonly string[];
  readonly vmName: string | null;
  readonly state: TaskState;
  readonly endedAt: number | null;
}

/** Leaves out each failure after which the same work has succeeded. */
export function withoutSuperseded<Task extends Attempt>(tasks: readonly Task[]): Task[] {
  const workOf = ({ kind, title, project, vmName }: Task) =>
    JSON.stringify([kind, title, project, vmName]);
  const succeededAt = new Map<string, number>();
  for (const task of tasks.filter(({ state }) => state === 'succeeded')) {
    const work = workOf(task);
    succeededAt.set(work, Math.max(succeededAt.get(work) ?? 0, task.endedAt ?? 0));
  }
  return tasks.filter(
    (task) =>
      task.state !== 'failed' ||
      task.projects !== undefined ||
      (succeededAt.get(workOf(task)) ?? 0) <= (task.endedAt ?? 0),
  );
}
