// Routes for the cluster's feature level.

import type { Manager } from '../../manager/api.ts';
import type { App } from '../storage-routes.ts';

export function addUpgradeRoutes(_app: App, _manager: Manager): void {}
