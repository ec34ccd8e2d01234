// Routes for a VM's console.

import type { Manager } from '../../manager/api.ts';
import type { App } from '../storage-routes.ts';

export function addConsoleRoutes(_app: App, _manager: Manager): { close(): void } {
  return { close() {} };
}
