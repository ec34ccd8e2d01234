// Handlers that test standby VMs, and move VMs between clusters.

import type { Manager } from '../../../manager/api.ts';
import type { promotionRoutes } from '../../routes/standby/promotion.ts';
import type { Handlers } from '../handlers.ts';
import { checks } from '../storage/restore-handlers.ts';

export function promotionHandlers(manager: Manager): Handlers<typeof promotionRoutes> {
  return {
    'POST /v1/standbys/test': ({ body, user }) => manager.standbyTests.start(body, user),
    'POST /v1/standbys/plan': ({ body }) => manager.promotions.plan(body),
    'POST /v1/standbys/promote': ({ body, user }) =>
      manager.promotions.start(body, checks.isSchedule, user),
    'POST /v1/standbys/demote': ({ body, user }) => manager.demotions.start(body, user),
  };
}
