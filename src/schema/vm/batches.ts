// Schemas of the request that begins a batch, and of its task's result.

import { Type } from 'typebox';
import { type BatchAction, batchActions, maxBatchVms } from '../../model/vm/batch.ts';
import { closed, field, type Infer, integer, marked, optional, textUpTo } from '../common.ts';
import { Selection } from './machine.ts';

const actions = Object.keys(batchActions) as BatchAction[];

export const BatchRequestSchema = closed({
  action: field(
    Type.Enum(actions, { description: `one of ${actions.join(', ')}` }),
    '`set` is `PATCH /v1/vms/:vm`. `restore` takes `vms` out of the recycle bin.',
  ),
  vms: optional(
    Type.Array(marked('vmFilter', textUpTo(128, 'the name or the id of a VM')), {
      minItems: 1,
      maxItems: maxBatchVms,
      description: `a list of 1 to ${maxBatchVms} VMs`,
    }),
    'Names or ids of the VMs.',
  ),
  select: optional(Selection, 'In place of `vms`: the VMs that match all these words now.'),
  options: optional(
    Type.Record(Type.String(), Type.Unknown()),
    "The body of each VM's request; for `remove`, its query.",
    '`{}`',
  ),
});
export type BatchRequest = Infer<typeof BatchRequestSchema>;

export const BatchResultSchema = closed({
  succeeded: integer('The number of VMs for which the action has succeeded.'),
  skipped: integer('The number of VMs for which it had nothing to do.'),
});
export type BatchResult = Infer<typeof BatchResultSchema>;
