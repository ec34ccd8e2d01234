// Schemas for the recycle bin: its items, its setting, and the replies to a removal and to a restore.

import { Type } from 'typebox';
import { binLimits } from '../../model/storage/recycle-bin.ts';
import { BinItemSchema } from '../bin-item.ts';
import {
  between,
  boolean,
  closed,
  field,
  type Infer,
  marked,
  nullable,
  optional,
  queryFlag,
  text,
  textOrNull,
  texts,
  textUpTo,
  VmName,
  written,
} from '../common.ts';

export type BinItem = Infer<typeof BinItemSchema>;

export const RemovalSchema = closed({
  binItem: field(
    nullable(BinItemSchema),
    'Its item in the recycle bin. Null: it is gone for good.',
  ),
  whyNotKept: textOrNull('Why it is not in the recycle bin, unless the request had `purge`.'),
});
export type Removal = Infer<typeof RemovalSchema>;

export const DiscardQuerySchema = closed({
  change: field(
    Type.Enum(['remove', 'remove-share', 'remove-disk', 'remove-snapshot', 'revert', 'restore']),
    'The request to check. `revert` includes the removal of later snapshots, and `restore` that of all snapshots.',
  ),
  of: optional(textUpTo(128, 'the name of a disk or a snapshot'), 'The disk or the snapshot.'),
  purge: queryFlag('Check the request with `purge`.'),
  lost: queryFlag('Check the removal of a VM with `lost`.'),
});
export type DiscardRequest = Pick<Infer<typeof DiscardQuerySchema>, 'change'> & {
  readonly of: string;
  readonly purge: boolean;
  readonly lost?: boolean;
};

export const DiscardForecastSchema = closed({
  keepMs: field(
    nullable(Type.Integer()),
    'How long the recycle bin would keep what is removed or replaced, in milliseconds. Null: it would keep nothing.',
  ),
  whyNotKept: textOrNull('Why it would keep nothing, unless the request has `purge`.'),
  fingerprint: text(
    'An opaque text that changes with what the request would discard. Send it with the request that the user has agreed to.',
  ),
});
export type DiscardForecast = Infer<typeof DiscardForecastSchema>;

export const BinRestoreRequestSchema = closed({
  name: optional(marked('newVm', VmName), 'The name that a VM gets.', 'the name that it had'),
});
export type BinRestoreRequest = Infer<typeof BinRestoreRequestSchema>;

export const BinRestoredSchema = closed({
  kind: BinItemSchema.properties.kind,
  vm: text('Id of the VM.'),
  name: text('Name of the VM.'),
  notes: texts('What differs from the time of the removal.'),
  disk: optional(Type.String(), 'The name that a single disk has got.'),
  binItem: optional(BinItemSchema, 'The item that now has the disks which these have displaced.'),
});
export type BinRestored = Infer<typeof BinRestoredSchema>;

const keepMs = field(
  between(0, binLimits.maxKeepMs),
  'How long an item stays, in milliseconds. 0 turns the bin off.',
);

export const BinSettingRequestSchema = closed({ keepMs });

export const BinSettingSchema = closed({
  keepMs,
  isOn: boolean('False if `keepMs` is 0.'),
});
export type BinSetting = Infer<typeof BinSettingSchema>;

export const BinSettingChangeSchema = closed({ ...BinSettingSchema.properties, ...written });
