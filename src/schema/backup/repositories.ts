// Schemas of named repositories. No reply has a key or credentials.

import { Type } from 'typebox';
import { defaultRegion, keyBytes, maxLockDays } from '../../model/backup/named-repository.ts';
import { bandwidthRange } from '../../model/disk-limits.ts';
import { limits } from '../../model/limits.ts';
import {
  between,
  boolean,
  closed,
  field,
  forCluster,
  type Infer,
  integerOrNull,
  Name,
  nullable,
  objects,
  optional,
  text,
  textOrNull,
  texts,
  written,
} from '../common.ts';
import { newRepository } from './backups.ts';

const Key = Type.String({
  pattern: '^[A-Za-z0-9+/]+={0,2}$',
  maxLength: 4 * Math.ceil(keyBytes.max / 3),
  description: 'base64',
});
const Text = Type.String({ maxLength: limits.maxPathLength });
const location = field(Text, 'A directory that all hosts mount, or `s3://BUCKET/PREFIX`.');

const settings = {
  key: optional(Key, 'The content of the key file, in base64.', 'not encrypted'),
  endpoint: optional(Text, 'URL of the S3 server. A bucket needs it, and the credentials.'),
  region: optional(Text, 'Region of the bucket.', `\`${defaultRegion}\``),
  accessKeyId: optional(Text, 'The S3 access key id.'),
  secretAccessKey: optional(Text, 'The S3 secret key.'),
  sessionToken: optional(
    Type.String({ maxLength: 16_384 }),
    'The session token of temporary credentials. A new access key removes the former token.',
  ),
  virtualHost: optional(
    Type.Boolean(),
    'Reach the bucket at `BUCKET.ENDPOINT`, instead of `ENDPOINT/BUCKET`.',
    'false',
  ),
  caCertificate: optional(
    nullable(Type.String({ maxLength: 16_384 })),
    "The CA of the server's certificate, in PEM.",
    'those of the system',
  ),
  lockDays: optional(
    nullable(between(1, maxLockDays)),
    'Protect each new backup with Object Lock for this many days.',
    'no lock',
  ),
  maxBytesPerSecond: optional(
    nullable(between(bandwidthRange.minBytes, bandwidthRange.maxBytes)),
    'The bandwidth limit of each task.',
    'no limit',
  ),
};

export const RepositoryRequestSchema = closed({
  name: field(Name, 'Name of the repository.'),
  location,
  ...settings,
  newRepository,
});
export const RepositoryChangeSchema = closed({ location: Type.Optional(location), ...settings });
export const KeyChangeSchema = closed({
  key: field(Key, 'The content of the new key file, in base64.'),
});
export const RepositoryParamsSchema = closed({
  repository: field(Name, 'Name of the repository.'),
});

export const RepositorySchema = closed({
  name: text('Name of the repository.'),
  id: text('Id of the repository.'),
  location: optional(Text, 'A directory, which only admins get, or `s3://BUCKET/PREFIX`.'),
  encrypted: boolean('It has a key.'),
  endpoint: textOrNull('URL of the S3 server.'),
  region: textOrNull('Region of the bucket.'),
  virtualHost: boolean('The bucket is reached at `BUCKET.ENDPOINT`.'),
  temporaryCredentials: boolean('Its credentials have a session token, and so expire.'),
  lockDays: integerOrNull('For how long Object Lock protects a new backup.'),
  maxBytesPerSecond: integerOrNull('The bandwidth limit of each task.'),
  schedules: forCluster(texts('The schedules that use it, as `VM/SCHEDULE`.')),
  jobs: forCluster(texts('The backup jobs that use it.')),
});

export const RepositorySavedSchema = closed({
  ...RepositorySchema.properties,
  ...written,
});

export const RepositoryCheckSchema = closed({
  ok: boolean('Every host can read and write the repository.'),
  hosts: objects('All hosts but witnesses.', {
    host: text('Name of the host.'),
    problem: textOrNull('Why it cannot use the repository.'),
    hint: text('What to do about that; may be empty.'),
    backups: integerOrNull('How many backups it sees.'),
    freeBytes: integerOrNull('The free space of a directory.'),
    notes: texts('What else it has noticed.'),
  }),
  warnings: optional(
    Type.Array(Type.String()),
    'Problems of its settings that concern no single host.',
  ),
});

export type RepositoryRequestBody = Infer<typeof RepositoryRequestSchema>;
export type RepositoryChangeBody = Infer<typeof RepositoryChangeSchema>;
export type RepositoryReply = Infer<typeof RepositorySchema>;
export type RepositorySavedReply = Infer<typeof RepositorySavedSchema>;
export type RepositoryCheckReply = Infer<typeof RepositoryCheckSchema>;
