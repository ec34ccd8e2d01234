// The route for the recent load of a VM.

import type { Manager } from '../../../manager/api.ts';
import {
  VmStatsQuerySchema,
  type VmStatsReply,
  VmStatsSchema,
} from '../../../schema/monitoring/stats.ts';
import { VmParamsSchema } from '../../../schema/vm/vm-request.ts';
import type { App } from '../app.ts';

export function addStatsRoute(app: App, manager: Manager): void {
  app.get(
    '/v1/vms/:vm/stats',
    {
      schema: {
        summary: 'Get the CPU, disk and network load of a VM in the last 15 minutes.',
        params: VmParamsSchema,
        querystring: VmStatsQuerySchema,
        returns: VmStatsSchema,
      },
    },
    ({ params, query }): Promise<VmStatsReply> =>
      manager.stats.of(params.vm, Number(query.after ?? -1)),
  );
}
