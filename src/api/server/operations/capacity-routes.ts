// Routes for what-if, admission control and balancing.

import type { Manager } from '../../../manager/api.ts';
import { hostId } from '../../../model/ids.ts';
import {
  type AdmissionReply,
  AdmissionRequestSchema,
  AdmissionSchema,
  type AutoBalancingReply,
  AutoBalancingSchema,
  type BalancePlanReply,
  BalancePlanSchema,
  BalancingMoveRequestSchema,
  type WhatIfReply,
  WhatIfRequestSchema,
  WhatIfSchema,
} from '../../../schema/cluster/capacity.ts';
import type { App } from '../app.ts';

export function addCapacityRoutes(app: App, manager: Manager): void {
  app.post(
    '/v1/cluster/what-if',
    {
      schema: {
        summary: 'Predict which VMs would be down if hosts failed.',
        details: 'This changes nothing. An empty request checks each host and each site in turn.',
        body: WhatIfRequestSchema,
        returns: WhatIfSchema,
      },
    },
    ({ body }): Promise<WhatIfReply> => manager.capacity.whatIf(body),
  );
  app.get(
    '/v1/cluster/admission',
    { schema: { summary: 'Get the failover reserve and its state.', returns: AdmissionSchema } },
    (): Promise<AdmissionReply> => manager.capacity.admission.status(),
  );
  app.patch(
    '/v1/cluster/admission',
    {
      schema: {
        summary: 'Configure admission control.',
        body: AdmissionRequestSchema,
        returns: AdmissionSchema,
      },
    },
    ({ body }): Promise<AdmissionReply> => manager.capacity.admission.set(body),
  );
  app.get(
    '/v1/cluster/balance',
    {
      schema: { summary: 'Propose migrations that balance the load.', returns: BalancePlanSchema },
    },
    (): Promise<BalancePlanReply> => manager.capacity.balancing.plan(),
  );
  app.post(
    '/v1/cluster/balance/moves',
    {
      schema: {
        summary: 'Carry out one proposed migration, and wait for its end.',
        details: 'It is refused if it would now break a rule or the failover reserve.',
        body: BalancingMoveRequestSchema,
      },
    },
    async ({ body }): Promise<object> => {
      await manager.capacity.balancing.move(body.vm, hostId(body.to));
      return {};
    },
  );
  app.put(
    '/v1/cluster/balance/auto',
    {
      schema: {
        summary: 'Turn automatic balancing of VMs on or off.',
        body: AutoBalancingSchema,
        returns: AutoBalancingSchema,
      },
    },
    async ({ body }): Promise<AutoBalancingReply> => {
      await manager.capacity.balancing.setAutomatic(body.vms);
      return body;
    },
  );
}
