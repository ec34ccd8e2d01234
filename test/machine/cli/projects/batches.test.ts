// Each step of a batch has the rights and the audit record of its single request.

import { expect, it } from 'vitest';
import { hasTaskEnded } from '../../../../src/model/operations/task.ts';
import type { TaskReply } from '../../../../src/schema/tasks.ts';
import { password } from '../access/remote-host.ts';
import { twoProjects, type World } from './two-projects.ts';

async function furnished() {
  const world = await twoProjects();
  world.cluster.allowViolation('removed-by-user');
  for (const name of ['cart', 'till']) await world.addVm(name, { project: 'shop', tags: ['prod'] });
  await world.addVm('secret-db', { project: 'secret-team', tags: ['prod', 'secret-tag'] });
  return world;
}

async function batch(caller: World['ann'], body: object): Promise<TaskReply> {
  const begun = await caller('POST /v1/batches', body);
  expect(begun.status, begun.text).toBe(202);
  const state = async () => (await caller(`GET /v1/tasks/${begun.body.id}`)).body;
  await expect.poll(async () => hasTaskEnded(await state())).toBe(true);
  return state();
}

const codesOf = ({ steps = [] }: TaskReply) =>
  steps.map(({ name, state, error }) => `${name} ${error?.code ?? state}`);

it("selects only among a member's VMs, and audits each step as the member's", async () => {
  const { ann, manager, json, run } = await furnished();
  const select = 'tag:prod';
  const started = await batch(ann, { action: 'start', select });
  expect(codesOf(started)).toEqual(['cart succeeded', 'till succeeded']);
  expect(manager.vm('secret-db').power).toBe('off');
  const audited = manager.events().filter(({ audit }) => audit?.user === 'ann');
  expect(audited.map(({ text }) => text)).toEqual(
    expect.arrayContaining([
      'ann at 127.0.0.1 began to act on many VMs (action: start, select: tag:prod)',
      'ann at 127.0.0.1 started VM cart',
      'ann at 127.0.0.1 started VM till',
    ]),
  );

  const refused = ['cart forbidden', 'till forbidden'];
  for (const [action, options] of Object.entries({
    migrate: {},
    set: { project: 'secret-team' },
    backup: { repository: '/shared/nas' },
  }))
    expect(codesOf(await batch(ann, { action, select, options })), action).toEqual(refused);

  const guesses = [
    await ann('POST /v1/batches', { action: 'stop', select: 'tag:secret-tak' }),
    await ann('GET /v1/vms?select=tag:secret-tak'),
  ];
  for (const { status, text } of guesses)
    expect([status, text]).toEqual([404, expect.not.stringContaining('secret-tag')]);

  const { task } = await json(`vm set --select ${select} --add-tags gold`);
  expect((await ann(`GET /v1/tasks/${task}`)).status).toBe(404);
  expect((await ann('GET /v1/tasks')).text).not.toContain('secret');
  await run('vm set till --project secret-team');
  expect(codesOf((await ann(`GET /v1/tasks/${started.id}`)).body)).toEqual(['cart succeeded']);
});

it('refuses a viewer, and the steps in a project that the member only views', async () => {
  const { ann, access, as, run, json } = await furnished();
  await access.users.create({ name: 'vic', role: 'viewer', password });
  const vic = as(await access.logins.login('vic', password, 'set-up'));
  const body = { action: 'remove', select: 'tag:prod' };
  expect((await vic('POST /v1/batches', body)).status).toBe(403);
  await run('vm set cart --check http:80/health?key=hunter2');
  const { task, steps } = await json('vm set --select name:cart --remove-check tcp:22');
  const seen = (await vic(`GET /v1/tasks/${task}`)).text;
  expect(steps[0].error.todo).toContain('hunter2');
  expect([seen.includes('"failed"'), seen.includes('hunter2')]).toEqual([true, false]);

  await run('project grant secret-team --user ann --role viewer');
  const removed = await batch(ann, body);
  expect(codesOf(removed)).toEqual(['cart succeeded', 'secret-db forbidden', 'till succeeded']);
  const vms = removed.steps?.flatMap(({ result }) => result?.['binItem'] ?? []);
  const restored = await batch(ann, { action: 'restore', vms });
  expect(codesOf(restored)).toEqual(['cart succeeded', 'till succeeded']);
});

it('takes no further step after its user has logged out', async () => {
  const { ann, manager, ended } = await furnished();
  const { startVm } = manager;
  manager.startVm = async (...request) => {
    await ann('DELETE /v1/session');
    return startVm(...request);
  };
  const { body } = await ann('POST /v1/batches', { action: 'start', select: 'tag:prod' });
  await expect.poll(async () => hasTaskEnded(await manager.tasks.get(body.id))).toBe(true);
  expect(codesOf(await ended(body))).toEqual(['cart succeeded', 'till unauthenticated']);
});
