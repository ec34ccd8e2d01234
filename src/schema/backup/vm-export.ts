// Schemas of a VM's export, as a VM file or as an OVA.

import { Type } from 'typebox';
import { closed, optional, text, textUpTo } from '../common.ts';
import { repositoryKeys } from './backups.ts';

export const ExportedFileSchema = closed({ text: text('The file, in YAML.') });

const format = optional(
  Type.Enum(['parts'], { description: 'parts' }),
  'For a client that writes a file, and twice as fast: a stream of MessagePack maps. `{offset, bytes, done}` has a part of the file and the progress from 0 to 1. The last is `{notes}`, or `{error}`.',
);

export const VmOvaQuerySchema = closed({
  snapshot: optional(textUpTo(128, 'the name of a snapshot'), 'Export this snapshot.'),
  format,
});

export const BackupOvaQuerySchema = closed({ ...repositoryKeys, format });
