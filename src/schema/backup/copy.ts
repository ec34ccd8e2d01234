// Schemas of the request to copy backups to another repository, and of its task's result.

import { closed, field, flag, type Infer, integer, objects, optional, text } from '../common.ts';
import { newRepository, repositoryKeys, VerifyRequestSchema } from './backups.ts';
import { reusedBytes } from './create.ts';

export const CopyRequestSchema = closed({
  ...VerifyRequestSchema.properties,
  to: field(
    repositoryKeys.repository,
    'The name or the directory of the repository that gets the copies.',
  ),
  toKeyFile: optional(
    repositoryKeys.keyFile,
    'The file with the key of that directory.',
    'the key of `repository`',
  ),
  unencrypted: flag(
    'Allow copies of encrypted backups to be plain. A new directory then gets no key, unless `toKeyFile` names one.',
  ),
  newRepository,
});

export const CopyResultSchema = closed({
  copied: integer('How many backups were copied.'),
  present: integer('How many were there already.'),
  failed: integer('How many have no intact copy, because of damage.'),
  readBytes: integer('What was read from the disks of the originals.'),
  storedBytes: integer('What was added to the repository.'),
  reusedBytes,
  copies: objects('The newest 100 that were made.', {
    backup: text('Id of the backup.'),
    copy: text('Id of its copy.'),
  }),
  problems: objects('The first 100 that have failed.', {
    backup: text('Id of the backup.'),
    text: text('Why.'),
  }),
});

export type CopyRequestBody = Infer<typeof CopyRequestSchema>;
export type CopyTaskResult = Infer<typeof CopyResultSchema>;
