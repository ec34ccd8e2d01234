// The schema of a request to grow a disk.

import { type Static, Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { closed, type DeepReadonly, optional } from '../common.ts';

const bytes = Type.Integer({
  minimum: 1,
  maximum: limits.maxDiskBytes,
  description: 'a size in bytes',
});

export const DiskResizeRequestSchema = closed({
  sizeBytes: optional(bytes, 'The new size, which is rounded up to 4 KiB.', 'given by `addBytes`'),
  addBytes: optional(bytes, 'What to add to the present size.', 'given by `sizeBytes`'),
});

export type DiskResizeRequestBody = DeepReadonly<Static<typeof DiskResizeRequestSchema>>;
