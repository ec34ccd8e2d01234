// The schema of a request to move a disk.

import { type Static, Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { closed, type DeepReadonly, field, optional } from '../common.ts';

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

export type DiskMoveRequestBody = DeepReadonly<Static<typeof DiskMoveRequestSchema>>;
