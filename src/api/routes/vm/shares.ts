// Routes for file shares (docs/operating/shares.md). `:vm` is the name or id of a share.

import { DiskResizedSchema, DiskResizeRequestSchema } from '../../../schema/storage/disk.ts';
import { RemovalSchema } from '../../../schema/vm/recycle-bin.ts';
import {
  ShareChangeSchema,
  ShareCreatedSchema,
  ShareRemovalSchema,
  ShareRequestSchema,
  ShareSchema,
} from '../../../schema/vm/shares.ts';
import type { RouteTable } from '../route.ts';

export const shareRoutes = {
  'GET /v1/shares': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the file shares.',
    reply: [ShareSchema],
  },
  'GET /v1/shares/:vm': {
    role: 'viewer',
    members: 'checked',
    summary: 'Get a file share.',
    reply: ShareSchema,
  },
  'POST /v1/shares': {
    role: 'operator',
    members: 'checked',
    summary: 'Create a file share, and start its VM.',
    details:
      'The reply is the task that does it. That ends when the guest runs, and the share is `starting` until NFS answers. If the VM cannot be started, it is deleted again.',
    body: ShareRequestSchema,
    taskResult: ShareCreatedSchema,
    audit: 'creation',
  },
  'PATCH /v1/shares/:vm': {
    role: 'operator',
    members: 'checked',
    summary: 'Change the clients of a file share.',
    details: 'The reply has a `warning` if the running guest has not confirmed the new list.',
    body: ShareChangeSchema,
    reply: ShareSchema,
  },
  'POST /v1/shares/:vm/resize': {
    role: 'operator',
    members: 'checked',
    summary: 'Grow a file share, also while it is mounted.',
    details:
      'The reply is the task that grows its disk. The guest grows the file system at its next check.',
    body: DiskResizeRequestSchema,
    taskResult: DiskResizedSchema,
  },
  'DELETE /v1/shares/:vm': {
    role: 'operator',
    members: 'checked',
    summary: 'Remove a file share, after stopping its VM.',
    details: 'The VM stays in the recycle bin, if that is on.',
    query: ShareRemovalSchema,
    reply: RemovalSchema,
  },
} satisfies RouteTable;
