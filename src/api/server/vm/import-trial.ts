// The reply to the trial of an import: that of an import, with lines for its progress and its outcome.

import type { FastifyReply } from 'fastify';
import type { Manager } from '../../../manager/api.ts';
import type { TrialNews, TrialRequestBody } from '../../../schema/import/trial.ts';
import { visibleJson } from '../access/viewer-replies.ts';
import { namingTask } from '../conventions/task-replies.ts';
import type { OpenImports } from './open-imports.ts';
import { toRequest } from './vm-handlers.ts';

export async function serveTrial(
  manager: Manager,
  imports: OpenImports,
  { trial = {}, ...vm }: TrialRequestBody,
  reply: FastifyReply,
): Promise<void> {
  const send = (news: TrialNews): void =>
    void reply.raw.write(`${visibleJson(reply.request, JSON.stringify(news))}\n`);
  const work = await namingTask(reply, (user) =>
    manager.importTrials.start(toRequest(vm), trial, {
      user,
      onProgress: (progress) => send({ progress }),
      onOutcome: (tried, png) => send({ tried, png: png && Buffer.from(png).toString('base64') }),
    }),
  ).begun;
  reply.hijack();
  await imports.followUntil(work, reply.raw, () => ({ removed: work.isRemoved() }));
}
