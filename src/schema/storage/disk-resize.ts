// The schema of a request to grow a disk.

import { Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import { boolean, closed, type Infer, integer, optional, text } from '../common.ts';

const bytes = Type.Integer({
  minimum: 1,
  maximum: limits.maxDiskBytes,
  description: 'a size in bytes',
});

export const DiskResizeRequestSchema = closed({
  sizeBytes: optional(bytes, 'The new size, which is rounded up to 4 KiB.', 'given by `addBytes`'),
  addBytes: optional(bytes, 'What to add to the present size.', 'given by `sizeBytes`'),
});

export type DiskResizeRequestBody = Infer<typeof DiskResizeRequestSchema>;

export const DiskResizedSchema = closed({
  disk: text('Name of the disk.'),
  fromBytes: integer('Its former size.'),
  sizeBytes: integer('Its new size.'),
  needsRestart: boolean('The running guest could not be told.'),
});
export type DiskResized = Infer<typeof DiskResizedSchema>;
