// Routes that disarm and arm HA, and set its timing profile.

import type { Manager } from '../../../manager/api.ts';
import {
  DisarmRequestSchema,
  type HaChangeReply,
  HaChangeSchema,
  type HaStatusReply,
  HaStatusSchema,
  TimingRequestSchema,
} from '../../../schema/cluster/ha.ts';
import { NothingSchema } from '../../../schema/common.ts';
import type { App } from '../app.ts';

export function addHaRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/ha',
    { schema: { summary: 'Get whether HA is armed, and its wait list.', returns: HaStatusSchema } },
    (): HaStatusReply => manager.ha.status(),
  );
  app.post(
    '/v1/ha/disarm',
    {
      schema: {
        summary: 'Stop HA from restarting and moving VMs by itself.',
        body: DisarmRequestSchema,
        returns: HaChangeSchema,
      },
    },
    ({ body }): Promise<HaChangeReply> => manager.ha.disarm(body),
  );
  app.post(
    '/v1/ha/arm',
    {
      schema: {
        summary: 'Arm HA. It restarts the protected VMs that have failed meanwhile.',
        body: NothingSchema,
        returns: HaChangeSchema,
      },
    },
    (): Promise<HaChangeReply> => manager.ha.arm(),
  );
  app.put(
    '/v1/ha/timing',
    {
      schema: {
        summary: "Set the cluster's timing profile.",
        body: TimingRequestSchema,
        returns: HaChangeSchema,
      },
    },
    ({ body }): Promise<HaChangeReply> => manager.ha.setTimingProfile(body.profile),
  );
}
