// Routes for backup schedules.

import type { Manager } from '../../../manager/api.ts';
import {
  BackupScheduleParamsSchema,
  BackupScheduleQuerySchema,
  type BackupScheduleReply,
  BackupScheduleRequestSchema,
  BackupScheduleSchema,
} from '../../../schema/backup/schedules.ts';
import { NothingSchema } from '../../../schema/common.ts';
import type { App } from '../app.ts';

export function addScheduleRoutes(app: App, manager: Manager): void {
  const one = { params: BackupScheduleParamsSchema, returns: BackupScheduleSchema };
  app.get(
    '/v1/backup-schedules',
    {
      schema: {
        summary: 'List the backup schedules, with their last and next runs.',
        querystring: BackupScheduleQuerySchema,
        returns: [BackupScheduleSchema],
      },
    },
    ({ query }): Promise<readonly BackupScheduleReply[]> => manager.backupSchedules.list(query.vm),
  );
  app.put(
    '/v1/vms/:vm/backup-schedules/:schedule',
    {
      schema: {
        summary: 'Create or replace a backup schedule of a VM.',
        details:
          'An empty or missing directory becomes a repository, unless a schedule of the VM already names it.',
        body: BackupScheduleRequestSchema,
        ...one,
      },
    },
    ({ params, body }): Promise<BackupScheduleReply> =>
      manager.backupSchedules.set(params.vm, params.schedule, body),
  );
  app.post(
    '/v1/vms/:vm/backup-schedules/:schedule/run',
    {
      schema: {
        summary: 'Make a run of a backup schedule due now. The reply does not wait for it.',
        body: NothingSchema,
        ...one,
      },
    },
    ({ params }): Promise<BackupScheduleReply> =>
      manager.backupSchedules.run(params.vm, params.schedule),
  );
  app.delete(
    '/v1/vms/:vm/backup-schedules/:schedule',
    { schema: { summary: 'Remove a backup schedule. Its backups stay.', ...one } },
    ({ params }): Promise<BackupScheduleReply> =>
      manager.backupSchedules.remove(params.vm, params.schedule),
  );
}
