// Routes for projects and their grants.

import {
  GrantRequestSchema,
  ProjectChangeSchema,
  ProjectParamsSchema,
  ProjectRequestSchema,
  ProjectSavedSchema,
  ProjectSchema,
  RevokeRequestSchema,
} from '../../../schema/access/projects.ts';
import type { RouteTable } from '../route.ts';

const change = { role: 'admin', params: ProjectParamsSchema, reply: ProjectSavedSchema } as const;

const settingKeys = [
  'createdAt',
  'networks',
  'images',
  'policies',
  'storages',
  'repositories',
  'pools',
  'filter',
  'addresses',
  'quota',
];

export const projectRoutes = {
  'GET /v1/projects': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the projects, with their usage.',
    reply: [ProjectSchema],
  },
  'GET /v1/projects/:project': {
    role: 'viewer',
    members: 'checked',
    summary: 'Get a project.',
    params: ProjectParamsSchema,
    reply: ProjectSchema,
    settingKeys,
  },
  'POST /v1/projects': {
    role: 'admin',
    summary: 'Create a project.',
    body: ProjectRequestSchema,
    status: 201,
    reply: ProjectSavedSchema,
    isReplayable: true,
  },
  'PATCH /v1/projects/:project': {
    ...change,
    summary: 'Change a project.',
    details: 'What is left out stays. Its VMs keep what they have.',
    body: ProjectChangeSchema,
    settingKeys,
  },
  'DELETE /v1/projects/:project': {
    ...change,
    summary: 'Remove a project, which must have no VMs.',
    revokes: true,
    settingKeys,
  },
  'POST /v1/projects/:project/grant': {
    ...change,
    summary: 'Grant a role in a project.',
    operationId: 'grantProjectRole',
    body: GrantRequestSchema,
    revokes: true,
  },
  'POST /v1/projects/:project/revoke': {
    ...change,
    summary: 'Revoke a role in a project.',
    operationId: 'revokeProjectRole',
    body: RevokeRequestSchema,
    revokes: true,
  },
} satisfies RouteTable;
