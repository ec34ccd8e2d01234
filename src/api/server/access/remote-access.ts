// Adds access control and the HTTPS port to the API of one host.

import type { Manager } from '../../../manager/api.ts';
import { asHoldfastError } from '../../../model/errors.ts';
import { defaultHttpsPort } from '../../../model/settings/access.ts';
import { ldapLimits } from '../../../model/settings/ldap.ts';
import type { Log } from '../../../ports/log.ts';
import { remoteRoutes } from '../../routes/table.ts';
import type { App } from '../app.ts';
import { bindRoutes } from '../bind.ts';
import { projectHandlers } from '../projects/project-handlers.ts';
import { accessHandlers } from './access-handlers.ts';
import { addAuditHooks } from './audit-hooks.ts';
import { browserSessionHandlers, type SessionOptions } from './browser-session-handlers.ts';
import { isLocal } from './callers.ts';
import { addGuard, claimedUser } from './guard.ts';
import { HttpsListener, type HttpsOptions } from './https-listener.ts';
import { ldapHandlers } from './ldap-handlers.ts';
import { hideRepositoryPaths } from './repository-paths.ts';
import { signInHandlers } from './sign-in-handlers.ts';
import { hideSecretsFromViewers } from './viewer-replies.ts';

export interface RemoteOptions extends SessionOptions {
  readonly https: HttpsOptions;
}

/** The hooks apply to every route of `app`. Call `start` when the application is ready. */
export function addRemoteAccess(
  app: App,
  options: RemoteOptions,
  manager: Manager,
  log: Log,
): { start(): void; close(): Promise<void> } {
  const { host, access, https } = options;
  const listener = new HttpsListener(app, access, https, log);
  const guard = addGuard(app, access, manager, () => https.url);
  app.admission.identify = (request) => {
    if (isLocal(request)) return '';
    const user = claimedUser(access, request);
    if (user !== null) listener.connections.signedIn(request.raw.socket);
    return user;
  };
  hideSecretsFromViewers(app);
  hideRepositoryPaths(app, manager);
  addAuditHooks(app, access, manager, host);
  bindRoutes<typeof remoteRoutes>(app, manager, {
    ...accessHandlers(access, async () => ({
      clusterUrl: manager.address.url(),
      host,
      revoked: https.revoked?.() ?? '',
      ...(await listener.sync()),
    })),
    ...projectHandlers(manager, access),
    ...signInHandlers(access, () =>
      [
        { url: manager.address.url() },
        ...options.hostUrls(access.port() ?? defaultHttpsPort),
      ].flatMap(({ url }) => url ?? []),
    ),
    ...ldapHandlers(access.ldap, host),
    ...browserSessionHandlers(options, () => listener.sync()),
  });
  function review(): void {
    access.ldap.review.run().catch((error: unknown) => {
      log.error(`cannot review the LDAP accounts: ${asHoldfastError(error).message}`);
    });
  }
  let reviews: NodeJS.Timeout | undefined;
  return {
    start() {
      guard.start();
      listener.start();
      // Hosts that start together must not bind together, or each would send a changed password before it hears of a refusal.
      const { reviewIntervalMs } = ldapLimits;
      reviews = setTimeout(() => {
        reviews = setInterval(review, reviewIntervalMs).unref();
        review();
      }, Math.random() * reviewIntervalMs).unref();
      review();
    },
    async close() {
      clearInterval(reviews);
      await listener.close();
      guard.close();
    },
  };
}
