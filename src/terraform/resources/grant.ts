// `holdfast_grant`: the role of one user or group in one project.

import { GrantRequestSchema, ProjectParamsSchema } from '../../schema/access/projects.ts';
import { closed } from '../../schema/common.ts';
import { nullFor } from '../diagnostics.ts';
import { adjusted, routeAttributes, textAttribute } from '../schema/attributes.ts';
import type { Values } from '../schema/values.ts';
import {
  assertProject,
  type Context,
  changedKeys,
  type Resource,
  requestCheck,
  type Work,
} from './resource.ts';

const route = 'POST /v1/projects/:project/grant';
const check = requestCheck(
  closed({ ...ProjectParamsSchema.properties, ...GrantRequestSchema.properties }),
);

function idOf({ project, user, group }: Values): string | undefined {
  const parts = [project, user === undefined ? 'group' : 'user', user ?? group];
  return parts.every((part) => typeof part === 'string') ? parts.join('/') : undefined;
}

/** The name of a group may have slashes. */
function placeOf(id: unknown): { project: string; kind: string; name: string } {
  const [, project, kind, name] = /^([^/]+)\/(user|group)\/(.+)$/.exec(String(id)) ?? [];
  if (project && kind && name) return { project, kind, name };
  throw new Error('Expected PROJECT/user/NAME or PROJECT/group/NAME.');
}

async function observe({ client }: Context, { id }: Values): Promise<Values | null> {
  const { project, kind, name } = placeOf(id);
  const found = await client
    .call('GET /v1/projects/:project', { project })
    .catch(nullFor('unknown-project'));
  const grant = found?.grants.find((one) => one.kind === kind && one.name === name);
  return grant === undefined ? null : { id, project, [kind]: name, role: grant.role };
}

/** The cluster lists a grant under the user's exact name, so no other spelling would find it again. */
async function assertUser({ client }: Context, { user }: Values): Promise<void> {
  if (typeof user !== 'string') return;
  if ((await client.call('GET /v1/users')).some(({ name }) => name === user)) return;
  throw new Error(`There is no user named ${user}. \`holdfast user list\` shows the names.`);
}

async function put(work: Work): Promise<void> {
  const { project, ...body } = work.config;
  await assertUser(work, body);
  await work.client.call(route, { project: String(project), body: body as { role: 'viewer' } });
  work.note({ id: idOf(work.config) });
}

export const grantResource: Resource = {
  type: 'holdfast_grant',
  noun: 'grant',
  meaning: 'The role of a user or group in a project. Only `role` changes in place.',
  attributes: {
    id: textAttribute('reported', '`PROJECT/user/NAME` or `PROJECT/group/NAME`.'),
    project: textAttribute('required', 'Name of the project.'),
    ...adjusted(routeAttributes(route, 'body'), { user: { meaning: 'Name of a user.' } }),
  },
  importSyntax: 'PROJECT/user/NAME',
  uniqueName: idOf,
  problems(config) {
    const isOne = (config['user'] === undefined) !== (config['group'] === undefined);
    return isOne ? check(config) : [{ path: [], text: 'Give either `user` or `group`.' }];
  },
  replacedBy: (prior, planned) => changedKeys(prior, planned, ['project', 'user', 'group']),
  async check(context, { config }) {
    await assertProject(context, config['project']);
    await assertUser(context, config);
    return [];
  },
  observe,
  create: put,
  update: put,
  async remove({ client }, { id }) {
    const { project, kind, name } = placeOf(id);
    await client.call('POST /v1/projects/:project/revoke', { project, body: { [kind]: name } });
  },
};
