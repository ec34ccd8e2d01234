// Schemas of the parts that a copy of a disk lacks, and of the request to go on without them.

import { closed, flag, integer, objects, optional, text } from './common.ts';

export const skipUnreadable = flag(
  'Copy around blocks that no replica can read, instead of failing. The copy has zeros there, and lists them.',
);

export const lacksWith = (maxRanges: number) =>
  optional(
    closed({
      bytes: integer('How much in all.'),
      ranges: objects(`The first ${maxRanges}.`, {
        disk: text('Name of the disk.'),
        offsetBytes: integer('Offset on the disk, as the guest sees it.'),
        lengthBytes: integer('Length of the range.'),
      }),
    }),
    'The blocks that no replica could read. It has zeros there.',
  );

export const lacks = lacksWith(100);
