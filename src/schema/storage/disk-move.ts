// The schema of a request to move a disk.

import { Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { closed, field, type Infer, optional, text } from '../common.ts';

export const DiskMoveRequestSchema = closed({
  to: field(
    Type.String({
      minLength: 1,
      maxLength: limits.maxPathLength,
      description: 'a storage or a path',
    }),
    '`builtin`, the name of a storage, or the absolute path of a raw file to create. A path needs the role admin.',
  ),
  policy: optional(
    Type.String({ minLength: 1, maxLength: 128, description: 'the name of a policy' }),
    'For `builtin`: the storage policy.',
    'the default policy',
  ),
});

export type DiskMoveRequestBody = Infer<typeof DiskMoveRequestSchema>;

export const MovedDiskSchema = closed({
  disk: text('Name of the disk.'),
  to: text('Where it is now.'),
});
