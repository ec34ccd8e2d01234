// Routes for the cluster's feature level.

import type { Manager } from '../../manager/api.ts';
import type { UpgradeReply } from '../schema/upgrade.ts';
import { NothingSchema } from '../schema/vm.ts';
import type { App } from './storage-routes.ts';

export function addUpgradeRoutes(app: App, manager: Manager): void {
  app.get('/v1/cluster/upgrade', (): Promise<UpgradeReply> => manager.upgrade.status());
  app.post(
    '/v1/cluster/upgrade/finish',
    { schema: { body: NothingSchema } },
    (): Promise<UpgradeReply> => manager.upgrade.finish(),
  );
}
