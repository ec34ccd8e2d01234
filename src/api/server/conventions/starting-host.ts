// Keeps a daemon that has just started from denying VMs of which it has not learned yet.

import type { Manager } from '../../../manager/api.ts';
import type { App } from '../app.ts';

/** These tell of the host and its users, and are needed most when a start goes wrong. */
const neverWaiting =
  /^\/v1\/(cluster|hosts|events|openapi\.json|login.*|(browser-)?session.*|tasks.*)$|^\/metrics$/;

export function holdWhileStarting(
  app: App,
  manager: Pick<Manager, 'isStarting' | 'hasLearnedVms'>,
): void {
  app.addHook('preValidation', async ({ routeOptions }) => {
    const url = routeOptions.config.route?.url;
    if (url !== undefined && manager.isStarting() && !neverWaiting.test(url))
      await manager.hasLearnedVms();
  });
}
