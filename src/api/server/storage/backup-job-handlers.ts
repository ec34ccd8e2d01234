// Handlers for backup jobs.

import type { Manager } from '../../../manager/api.ts';
import type { backupJobRoutes } from '../../routes/storage/backup-jobs.ts';
import { conditionOf } from '../conventions/setting-tags.ts';
import type { Handlers } from '../handlers.ts';

export function backupJobHandlers(manager: Manager): Handlers<typeof backupJobRoutes> {
  return {
    'GET /v1/backup-jobs': ({ query }) => manager.backupJobs.list(query.vm),
    'GET /v1/backup-jobs/:job': ({ params }) => manager.backupJobs.show(params.job),
    'PUT /v1/backup-jobs/:job': (request) =>
      manager.backupJobs.set(request.params.job, request.body, conditionOf(request)),
    'POST /v1/backup-jobs/:job/run': ({ params }) => manager.backupJobs.run(params.job),
    'POST /v1/vms/:vm/backup-jobs/:job/run': ({ params }) =>
      manager.backupJobs.runVm(params.vm, params.job),
    'POST /v1/backup-jobs/:job/pause': ({ params }) =>
      manager.backupJobs.setPaused(params.job, true),
    'POST /v1/backup-jobs/:job/resume': ({ params }) =>
      manager.backupJobs.setPaused(params.job, false),
    'DELETE /v1/backup-jobs/:job': ({ params }) => manager.backupJobs.remove(params.job),
  };
}
