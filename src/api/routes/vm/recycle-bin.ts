// Routes of the recycle bin.

import { BinItemSchema } from '../../../schema/bin-item.ts';
import { closed, field, marked, textUpTo } from '../../../schema/common.ts';
import {
  BinRestoredSchema,
  BinRestoreRequestSchema,
  BinSettingChangeSchema,
  BinSettingRequestSchema,
  BinSettingSchema,
  DiscardForecastSchema,
  DiscardQuerySchema,
} from '../../../schema/vm/recycle-bin.ts';
import type { RouteTable } from '../route.ts';

const params = closed({
  item: field(
    marked('binItem', textUpTo(128, 'the name or the id of an item')),
    'Id of the item, or its name if no other item has that.',
  ),
});

export const binRoutes = {
  'GET /v1/recycle-bin': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the items of the recycle bin.',
    operationId: 'listBinItems',
    reply: [BinItemSchema],
  },
  'GET /v1/recycle-bin/:item': {
    role: 'viewer',
    members: 'checked',
    summary: 'Get an item of the recycle bin.',
    operationId: 'getBinItem',
    params,
    reply: BinItemSchema,
  },
  'GET /v1/vms/:vm/check': {
    role: 'operator',
    members: 'checked',
    summary: 'Check a removal, a revert or a restore, and get what the recycle bin would keep.',
    details:
      'It changes nothing, and fails with the error that the request would have. The request can still fail for what only its work finds out, such as a damaged backup.',
    operationId: 'checkDiscard',
    query: DiscardQuerySchema,
    reply: DiscardForecastSchema,
  },
  'GET /v1/recycle-bin/:item/check': {
    role: 'operator',
    members: 'checked',
    summary: 'Check that a restore or a revert could be undone once its VM is off.',
    details: 'It fails with the error that the undo would have. Other items always pass.',
    operationId: 'checkBinItem',
    params,
  },
  'POST /v1/recycle-bin/:item/restore': {
    role: 'operator',
    members: 'checked',
    summary: 'Restore an item of the recycle bin.',
    details:
      "A VM comes back powered off, with its id. Its name, its addresses and its project's limits are checked as those of a new VM. A removed disk is added to its VM again, which may run. A restore or a revert is undone on a VM that is powered off, and the displaced disks become a new item.",
    operationId: 'restoreBinItem',
    auditAs: 'restore an item',
    params,
    body: BinRestoreRequestSchema,
    reply: BinRestoredSchema,
  },
  'DELETE /v1/recycle-bin/:item': {
    role: 'operator',
    members: 'checked',
    summary: 'Delete an item of the recycle bin for good.',
    operationId: 'purgeBinItem',
    auditAs: 'purge an item',
    params,
  },
  'GET /v1/cluster/recycle-bin': {
    role: 'viewer',
    members: 'open',
    summary: 'Get how long the recycle bin keeps its items.',
    operationId: 'getBinSetting',
    reply: BinSettingSchema,
    settingKeys: ['keepMs'],
  },
  'PUT /v1/cluster/recycle-bin': {
    role: 'admin',
    summary: 'Set how long the recycle bin keeps its items.',
    details: 'Items that are in the bin keep their time.',
    operationId: 'setBinSetting',
    body: BinSettingRequestSchema,
    reply: BinSettingChangeSchema,
    settingKeys: ['keepMs'],
  },
} satisfies RouteTable;
