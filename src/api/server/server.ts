// The API of one host: JSON over HTTP on a Unix socket. It validates requests and passes them to the manager; it
// decides nothing. The socket's file mode (0600) is its only authentication. `access/` serves the same routes over
// HTTPS, with users and roles.

import { once } from 'node:events';
import { unlink } from 'node:fs/promises';
import type { Manager } from '../../manager/api.ts';
import type { Log } from '../../ports/log.ts';
import { addRemoteAccess, type RemoteOptions } from './access/remote-access.ts';
import { type App, createApp } from './app.ts';
import { addBackupCreateRoute } from './backup/create-route.ts';
import { addRepositoryRoutes } from './backup/repository-routes.ts';
import { addScheduleRoutes } from './backup/schedule-routes.ts';
import { addClusterRoutes, addHostRoutes, type HostCommands } from './cluster-routes.ts';
import { addConsoleRoutes } from './console-routes.ts';
import { addDiskRoutes } from './disk-routes.ts';
import { addEventRoute, createEventStreams } from './event-stream.ts';
import { addImportRoutes } from './import-routes.ts';
import { listenPrivately } from './listen.ts';
import { addMonitoringRoutes } from './monitoring/monitoring-routes.ts';
import { addWebhookRoutes } from './monitoring/webhook-routes.ts';
import { addOpenApiRoute } from './openapi/openapi-route.ts';
import { addCapacityRoutes } from './operations/capacity-routes.ts';
import { addConversionRoute } from './operations/conversion-route.ts';
import { addDiskBalanceRoutes } from './operations/disk-balance-routes.ts';
import { addHaRoutes } from './operations/ha-routes.ts';
import { addHistoryRoutes } from './operations/history-routes.ts';
import { addMaintenanceRoutes } from './operations/maintenance-routes.ts';
import { addMigrationRoutes } from './operations/migration-routes.ts';
import { addNamedStorageRoutes } from './operations/storage-routes.ts';
import { addWhyRoutes } from './operations/why-routes.ts';
import { addPlanRoutes } from './plan-routes.ts';
import { addRecoverRoutes } from './recover-routes.ts';
import { addStorageRoutes } from './storage-routes.ts';
import { addTaskRoutes } from './tasks/task-routes.ts';
import { addVmRoutes } from './vm-routes.ts';

export interface ApiOptions {
  readonly socketPath: string;
  readonly manager: Manager;
  readonly hostCommands: HostCommands;
  readonly log: Log;
  /** Absent: there are no users, no audit log and no HTTPS port. */
  readonly remote?: RemoteOptions;
  /** Interval of keep-alives on an event stream, and while a command runs. */
  readonly heartbeatMs?: number;
}

export interface ApiServer {
  readonly socketPath: string;
  /** Answers requests in progress, ends the event streams, and removes the socket. */
  close(): Promise<void>;
}

const closeTimeoutMs = 2000;

export async function serveApi(options: ApiOptions): Promise<ApiServer> {
  const { socketPath, log } = options;
  const app = createApp(log, options.heartbeatMs);
  const remote = options.remote && addRemoteAccess(app, options.remote, options.manager, log);
  const routes = addRoutes(app, options);
  await app.ready();
  await listenPrivately(app.server, socketPath);
  log.info('the API is listening', { socket: socketPath });
  remote?.start();

  let closing: Promise<void> | null = null;
  const close = async (): Promise<void> => {
    await routes.close();
    const closed = once(app.server, 'close');
    // Node removes the socket's file when the server closes.
    app.server.close();
    app.server.closeIdleConnections();
    // Requests in progress may finish, but a power-off that waits for its guest must not delay the shutdown.
    const timeout = setTimeout(() => app.server.closeAllConnections(), closeTimeoutMs);
    await Promise.all([closed, remote?.close()]);
    clearTimeout(timeout);
    await app.close();
    await unlink(socketPath).catch(() => undefined);
  };
  return {
    socketPath,
    close() {
      closing ??= close();
      return closing;
    },
  };
}

/** Adds every route. `close` ends the replies that stay open. */
export function addRoutes(
  app: App,
  options: Pick<ApiOptions, 'manager' | 'hostCommands' | 'heartbeatMs'>,
): { close(): Promise<void> } {
  const { manager, hostCommands, heartbeatMs } = options;
  addClusterRoutes(app, manager);
  addCapacityRoutes(app, manager);
  addHostRoutes(app, manager, hostCommands);
  addMaintenanceRoutes(app, manager);
  addDiskBalanceRoutes(app, manager);
  addHaRoutes(app, manager);
  addWhyRoutes(app, manager);
  addVmRoutes(app, manager);
  addPlanRoutes(app, manager);
  addConversionRoute(app, manager);
  addRecoverRoutes(app, manager);
  addBackupCreateRoute(app, manager);
  addMigrationRoutes(app, manager);
  addRepositoryRoutes(app, manager);
  addTaskRoutes(app, manager);
  const imports = addImportRoutes(app, manager);
  const consoles = addConsoleRoutes(app, manager);
  const disks = addDiskRoutes(app, manager);
  addStorageRoutes(app, manager);
  const streams = createEventStreams(heartbeatMs === undefined ? {} : { heartbeatMs });
  addEventRoute(app, manager, streams);
  addHistoryRoutes(app, manager, streams);
  addNamedStorageRoutes(app, manager);
  addWebhookRoutes(app, manager);
  addScheduleRoutes(app, manager);
  addMonitoringRoutes(app, manager);
  addOpenApiRoute(app);
  return {
    async close() {
      streams.close();
      consoles.close();
      imports.close();
      await disks.close();
    },
  };
}
