// Requests and replies of the console routes. Bytes travel as Base64.

import { Type } from 'typebox';
import {
  closed,
  field,
  HostName,
  type Infer,
  integer,
  optional,
  queryFlag,
  text,
  textOrNull,
  texts,
  vmIdAndName,
} from '../common.ts';
import { VmInfoSchema } from './vm.ts';

export const defaultLogLines = 100;
export const maxLogLines = 9_999_999;

export const LogQuerySchema = closed({
  source: optional(
    Type.Enum(['serial', 'qemu'], { description: 'serial or qemu' }),
    "The guest's serial output, or QEMU's messages.",
    '`serial`',
  ),
  lines: optional(
    Type.String({ pattern: '^\\d{1,7}$', description: `a whole number from 0 to ${maxLogLines}` }),
    'Without a cursor, begin this many lines before the end.',
    `\`${defaultLogLines}\``,
  ),
  cursor: optional(
    Type.String({ maxLength: 65_536, description: 'the cursor of the previous reply' }),
    'Where to continue. A cursor is valid on every host.',
  ),
  follow: queryFlag(
    'Wait up to 1 s for output, and report a host that cannot be read in `problem` instead of failing.',
  ),
  host: optional(HostName, 'Read the log on this host.', 'where the VM ran last'),
});

export const ConsoleQuerySchema = closed({
  device: optional(
    Type.Enum(['serial', 'display'], { description: 'serial or display' }),
    'The device to check.',
    '`serial`',
  ),
});

export const ConsoleInputSchema = closed({
  data: field(
    Type.String({
      minLength: 4,
      maxLength: 4096,
      pattern: '^([A-Za-z0-9+/]{4})*([A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?$',
      description: '1 to 3072 bytes in Base64',
    }),
    'The input.',
  ),
});

export const ConsoleReplySchema = closed({
  ...vmIdAndName,
  host: text('Host that runs it.'),
});
export type ConsoleReply = Infer<typeof ConsoleReplySchema>;

export const LogReplySchema = closed({
  ...vmIdAndName,
  power: VmInfoSchema.properties.power,
  host: textOrNull('Host whose log this is; null if none has one.'),
  data: text('At most 32 KiB of the log in Base64, control sequences included.'),
  cursor: text('Pass this to read on.'),
  remainingBytes: integer('Bytes of the log after this page.'),
  problem: textOrNull('Why a follower gets no output at present.'),
  skippedHosts: texts('Unreachable hosts that may have a newer log of a VM that is not running.'),
});
export type LogReply = Infer<typeof LogReplySchema>;
