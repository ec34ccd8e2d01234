// The route that compares VM definitions with the cluster.

import type { Manager } from '../../manager/api.ts';
import { PlanRequestSchema, type VmPlanReply, VmPlanSchema } from '../../schema/vm/plan.ts';
import type { App } from './app.ts';
import { toRequest } from './vm-routes.ts';

/** Most of a large body is cloud-init user data. */
const maxBodyBytes = 4 * 1024 * 1024;

export function addPlanRoutes(app: App, manager: Manager): void {
  app.post(
    '/v1/plans',
    {
      schema: {
        summary: 'Check VM definitions, and list what it takes to make the VMs match them.',
        details:
          'This changes and reserves nothing. VMs are matched by name, and the plans are in the order of the definitions. The body may have up to 4 MiB.',
        body: PlanRequestSchema,
        returns: [VmPlanSchema],
      },
      bodyLimit: maxBodyBytes,
    },
    ({ body: { vms, imports = [] } }): Promise<readonly VmPlanReply[]> =>
      manager.planVms(vms.map((vm) => ({ ...toRequest(vm), imports: imports.includes(vm.name) }))),
  );
}
