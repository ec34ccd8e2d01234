// Routes for creating a VM or a disk with content.
// Writes are audited, because any operator can write to an import, not only the one who has begun it.

import { Type } from 'typebox';
import { closed, field } from '../../../schema/common.ts';
import { TrialRequestSchema } from '../../../schema/import/trial.ts';
import { binaryType, maxPartBytes } from '../../../schema/protocol.ts';
import {
  ImportEpochSchema,
  ImportFinishSchema,
  ImportProgressSchema,
} from '../../../schema/vm/import-mark.ts';
import { ImportBegunSchema } from '../../../schema/vm/vm-change.ts';
import { DiskRequestSchema, ImportRequestSchema } from '../../../schema/vm/vm-request.ts';
import type { RouteTable } from '../route.ts';

const Offset = Type.String({ pattern: '^\\d{1,15}$', description: 'a number of bytes' });

export const importRoutes = {
  'POST /v1/imports': {
    role: 'operator',
    members: 'checked',
    summary: 'Create a VM and serve its disks over NBD, to be filled.',
    details:
      'The reply is lines of JSON; empty lines are keep-alives. Write the content to the sockets in the first line, then call `finish`. The last line is `{created: VM}` or `{ended: ERROR}`. If the connection closes before, the VM is removed. With a `source` it is kept instead, and if the source has a complete VM already, the last line follows at once. While another request imports that source, the error is `lock-held`.',
    body: ImportRequestSchema,
    reply: ImportBegunSchema,
    stream: 'lines',
    supports: ['idempotency-key', 'task'],
    audit: 'creation',
    auditAs: 'import a VM',
  },
  'POST /v1/import-trials': {
    role: 'operator',
    members: 'checked',
    summary: 'Try an import: boot a temporary copy of the VM, cut off from its networks.',
    details:
      'It begins like `POST /v1/imports`. After `finish` come lines `{progress: TEXT}`, and one `{tried: OUTCOME, png: SCREENSHOT}` with the screenshot in base64, or null. The guest has passed if `tried.error` is null: all of `checks` have passed, or without any, its agent or a usual port has answered. The last line is `{removed: BOOLEAN}`, or `{ended: ERROR}` if there was no outcome. Cancelling the import or closing the connection removes the copy at any stage.',
    body: TrialRequestSchema,
    reply: ImportBegunSchema,
    stream: 'lines',
    supports: ['task'],
    auditAs: 'try an import',
  },
  'POST /v1/vms/:vm/disk-imports': {
    role: 'operator',
    members: 'checked',
    summary: 'Add a disk to a VM and serve it over NBD, to be filled.',
    details:
      'The reply is lines of JSON, and the import continues like `POST /v1/imports`; `created` is the VM with its new disk. If the connection closes before, the disk is deleted. For a running VM, ask its host.',
    body: DiskRequestSchema,
    reply: ImportBegunSchema,
    stream: 'lines',
    auditAs: 'import a disk into a VM',
  },
  'POST /v1/imports/:vm/finish': {
    role: 'operator',
    members: 'checked',
    checks: { standby: 'skip', temporary: 'skip', halfImported: 'skip' },
    summary: 'Complete an import. `:vm` is its id.',
    query: ImportFinishSchema,
  },
  'PUT /v1/imports/:vm/progress': {
    role: 'operator',
    members: 'checked',
    checks: { standby: 'skip', temporary: 'skip', halfImported: 'skip' },
    summary: 'Save how far an import with a `source` has come.',
    details: 'Flush the disks first. The request that continues the import gets the text back.',
    query: ImportEpochSchema,
    body: ImportProgressSchema,
    audit: 'none',
  },
  'DELETE /v1/imports/:vm': {
    role: 'operator',
    members: 'checked',
    checks: { standby: 'skip', temporary: 'skip', halfImported: 'skip' },
    summary: 'Cancel an import and remove its VM.',
    query: ImportEpochSchema,
    auditAs: 'cancel an import',
  },
  'GET /v1/imports/:vm/disks/:disk': {
    role: 'operator',
    members: 'checked',
    summary: 'Connect to a disk of an import, from another machine.',
    details: 'Send `Connection: Upgrade` and `Upgrade: nbd`.',
    isUpgrade: true,
    reply: 'status 101, then raw NBD in both directions',
    audit: 'upload',
  },
  'PUT /v1/imports/:vm/disks/:disk': {
    role: 'operator',
    members: 'checked',
    checks: { standby: 'skip', temporary: 'skip', halfImported: 'skip' },
    summary: 'Write bytes to a disk of an import.',
    details: `The body is 1 byte to 8 MiB of raw disk content, as \`${binaryType}\`. With curl, add \`--data-binary @FILE\` and that type. Parts may come in any order. What is not written reads as zeros.`,
    query: closed({ offset: field(Offset, 'Where on the disk the bytes belong.') }),
    maxBodyBytes: maxPartBytes,
    audit: 'upload',
  },
} satisfies RouteTable;
