// Routes for named backup repositories, and for copies between repositories.

import { CopyRequestSchema, CopyResultSchema } from '../../../schema/backup/copy.ts';
import {
  KeyChangeSchema,
  RepositoryChangeSchema,
  RepositoryCheckSchema,
  RepositoryRequestSchema,
  RepositorySavedSchema,
  RepositorySchema,
} from '../../../schema/backup/repositories.ts';
import type { RouteTable } from '../route.ts';

const maxBodyBytes = 65_536;
const settings =
  '`key` (base64), `endpoint`, `region`, `accessKeyId`, `secretAccessKey`, `sessionToken` and `caCertificate` (up to 16 KiB each), `virtualHost` (true or false), `lockDays` (from 1) and `maxBytesPerSecond` (from 256 KiB)';

export const repositoryRoutes = {
  'GET /v1/backup-repositories': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the named repositories, without their keys and credentials.',
    reply: [RepositorySchema],
  },
  'POST /v1/backup-repositories': {
    role: 'admin',
    summary: 'Add a named repository.',
    details:
      'A location that is new or empty becomes a repository. Nothing is saved unless this host can open it.',
    body: RepositoryRequestSchema,
    secretBody: `a \`name\` of lower-case letters, digits and hyphens, a \`location\`, and any of ${settings}`,
    maxBodyBytes,
    status: 201,
    reply: RepositorySavedSchema,
  },
  'PATCH /v1/backup-repositories/:repository': {
    role: 'admin',
    summary: 'Change how the cluster reaches a repository.',
    details:
      'What is left out stays, and null removes a setting. Nothing is saved unless the result opens the same repository.',
    body: RepositoryChangeSchema,
    secretBody: `any of \`location\`, ${settings}`,
    maxBodyBytes,
    reply: RepositorySavedSchema,
  },
  'PUT /v1/backup-repositories/:repository/key': {
    role: 'admin',
    summary: 'Give an encrypted repository a new key, without rewriting its data.',
    body: KeyChangeSchema,
    secretBody: '`key`, in base64',
    maxBodyBytes,
    reply: RepositorySavedSchema,
  },
  'POST /v1/backup-repositories/:repository/check': {
    role: 'admin',
    summary: 'Try to read and write a repository from every host.',
    reply: RepositoryCheckSchema,
    auditAs: 'check a repository',
  },
  'DELETE /v1/backup-repositories/:repository': {
    role: 'admin',
    summary: 'Forget a repository that no schedule or job uses, with its key. Its backups stay.',
    reply: RepositorySavedSchema,
  },
  'POST /v1/backups/copy': {
    role: 'admin',
    summary: 'Copy backups to another repository, transferring only what is missing.',
    details:
      'The reply is the task that does it. It also succeeds if some backups are damaged. Its result is `{copied, present, failed, readBytes, storedBytes, copies, problems}`. A copy has a new id.',
    body: CopyRequestSchema,
    taskResult: CopyResultSchema,
  },
} satisfies RouteTable;
