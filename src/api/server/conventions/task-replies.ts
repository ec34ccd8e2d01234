// Links a request with its task: the reply names the task in a header, and with `Prefer: respond-async` (RFC 7240) it
// is the task itself, at once.

import type { FastifyReply, FastifyRequest } from 'fastify';
import type { Manager, VmInfo } from '../../../manager/api.ts';
import { vmActionTask } from '../../../manager/request-tasks/vm-tasks.ts';
import type { StartedTask } from '../../../manager/services/tasks/registry.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { taskLimits } from '../../../model/operations/task.ts';
import type { Task } from '../../../schema/tasks.ts';
import { prefersAsync } from './headers.ts';

/** Begins an operation as a task of this user. */
type Begin<Started> = (user: string | null) => Started;

/** The work of each request whose reply was its task. */
export const workAfterReply = new WeakMap<FastifyRequest, Promise<unknown>>();

export function namingTask<Started extends { readonly id: string }>(
  reply: FastifyReply,
  begin: Begin<Started>,
): Started {
  const started = begin(reply.request.user);
  reply.raw.setHeader('holdfast-task', started.id);
  return started;
}

/** Replies with the operation's result, as `present` shows it, or with status 202 and the task. */
export async function replyAfterTask<Result>(
  manager: Manager,
  reply: FastifyReply,
  begin: Begin<StartedTask<Result>>,
  present = (done: Promise<Result>) => done,
): Promise<Result | Task> {
  if (!prefersAsync(reply.request)) return present(namingTask(reply, begin).done);
  reply.header('preference-applied', 'respond-async');
  return replyWithTask(manager, reply, begin);
}

/** The same for a start, stop or the like. */
export function replyAfterAction<Result extends VmInfo>(
  manager: Manager,
  reply: FastifyReply,
  action: Parameters<typeof vmActionTask>[2],
  work: () => Promise<Result>,
): Promise<Result | Task> {
  return replyAfterTask(manager, reply, (user) => vmActionTask(manager, user, action, work));
}

/** Replies with status 202 and the task, at once. */
export function replyWithTask<Result>(
  { tasks }: Manager,
  reply: FastifyReply,
  begin: Begin<StartedTask<Result>>,
): Promise<Task<Result>> {
  // Such a request no longer counts as open, so it needs a limit of its own.
  if (tasks.activeCount() >= taskLimits.maxAsync) {
    const text = `This host has ${taskLimits.maxAsync} tasks in progress`;
    throw new HoldfastError('rate-limited', text, { hint: 'Wait until some have ended.' });
  }
  const started = namingTask(reply, begin);
  workAfterReply.set(reply.request, started.done);
  reply.code(202).headers({ location: `/v1/tasks/${started.id}` });
  return tasks.stateOf(started);
}
