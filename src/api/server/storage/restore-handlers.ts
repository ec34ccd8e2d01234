// Handlers that restore backups.

import type { Manager } from '../../../manager/api.ts';
import { BackupJobRequestSchema } from '../../../schema/backup/jobs.ts';
import { BackupScheduleRequestSchema } from '../../../schema/backup/schedules.ts';
import { compileCheck } from '../../../schema/problems.ts';
import { vmRequestProblem } from '../../../schema/vm/vm-request-check.ts';
import type { restoreRoutes } from '../../routes/storage/restores.ts';
import type { Handlers } from '../handlers.ts';
import { scopes } from '../projects/scope.ts';

const scheduleProblems = compileCheck(BackupScheduleRequestSchema);
const jobProblems = compileCheck(BackupJobRequestSchema);
export const checks = {
  vmProblem: vmRequestProblem,
  isSchedule: (settings: unknown): boolean => scheduleProblems(settings).length === 0,
  isJob: (request: unknown): boolean => jobProblems(request).length === 0,
};

export function restoreHandlers(manager: Manager): Handlers<typeof restoreRoutes> {
  return {
    'GET /v1/backups/:backup/cards': ({ params, query }) =>
      manager.repository.cards(query, params.backup),
    'POST /v1/backups/:backup/restore': (request) => {
      const { params, body, user } = request;
      const wanted = { ...body, isByMember: scopes.has(request) };
      return manager.restores.asNewVm(params.backup, wanted, checks, user);
    },
    'POST /v1/vms/:vm/restore': (request) => {
      const { params, body, user } = request;
      const wanted = { ...body, isByMember: scopes.has(request) };
      return manager.restores.inPlace(params.vm, wanted, vmRequestProblem, user);
    },
    'POST /v1/vms/:vm/live-restore/cancel': ({ params, body }) =>
      manager.restores.live.cancel(params.vm, body.discardWrites === true),
    'POST /v1/vms/:vm/live-restore/accept': ({ params, body }) =>
      manager.restores.live.accept(params.vm, body.lostBytes ?? 0),
    'POST /v1/backups/restore-all': ({ body, user }) => manager.restores.all(body, checks, user),
  };
}
