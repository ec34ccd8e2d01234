// The API of one host: JSON over HTTP on a Unix socket. It validates requests and passes them to the manager; it
// decides nothing. The socket's file mode (0600) is its only authentication. `access/` serves the same routes over
// HTTPS, with users and roles.

import { once } from 'node:events';
import { unlink } from 'node:fs/promises';
import type { Manager } from '../../manager/api.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import { generalRoutes } from '../routes/table.ts';
import { addRemoteAccess, type RemoteOptions } from './access/remote-access.ts';
import { type App, createApp } from './app.ts';
import { batchHandlers } from './batches/batch-handlers.ts';
import { bindRoutes } from './bind.ts';
import { capacityHandlers } from './cluster/capacity-handlers.ts';
import { clusterHandlers } from './cluster/cluster-handlers.ts';
import { deviceHandlers } from './cluster/device-handlers.ts';
import { devicePoolHandlers } from './cluster/device-pool-handlers.ts';
import { fenceAgentHandlers } from './cluster/fence-agent-handlers.ts';
import { type HostCommands, hostHandlers } from './cluster/host-handlers.ts';
import { maintenanceHandlers } from './cluster/maintenance-handlers.ts';
import { hostNetworkHandlers } from './cluster/network-handlers.ts';
import { plainClusterHandlers } from './cluster/plain-handlers.ts';
import { qualificationHandlers } from './cluster/qualification-handlers.ts';
import { updateHandlers } from './cluster/update-handlers.ts';
import { routeUpgrades } from './console-upgrade.ts';
import { markWhenRemoved } from './conventions/removed-host.ts';
import { holdWhileStarting } from './conventions/starting-host.ts';
import { listenPrivately } from './listen.ts';
import { createEventStreams } from './monitoring/event-stream.ts';
import { historyHandlers } from './monitoring/history-handlers.ts';
import { monitoringHandlers } from './monitoring/monitoring-handlers.ts';
import { plainMonitoringHandlers } from './monitoring/plain-handlers.ts';
import { taskHandlers } from './monitoring/task-handlers.ts';
import { webhookHandlers } from './monitoring/webhook-handlers.ts';
import { firewallHandlers } from './network/firewall-handlers.ts';
import { privateNetworkHandlers } from './network/private-network-handlers.ts';
import { plainStandbyHandlers } from './standby/plain-handlers.ts';
import { backupFileHandlers } from './storage/backup-file-handlers.ts';
import { diskHandlers } from './storage/disk-handlers.ts';
import { imageHandlers } from './storage/image-handlers.ts';
import { plainStorageHandlers } from './storage/plain-handlers.ts';
import { restoreHandlers } from './storage/restore-handlers.ts';
import { ServedDisks } from './storage/served-disks.ts';
import { storageHandlers } from './storage/storage-handlers.ts';
import { binHandlers } from './vm/bin-handlers.ts';
import { consoleHandlers } from './vm/console-handlers.ts';
import { definitionHandlers } from './vm/definition-handlers.ts';
import { exportHandlers } from './vm/export-handlers.ts';
import { guestAgentHandlers } from './vm/guest-agent-handlers.ts';
import { importHandlers } from './vm/import-handlers.ts';
import { migrationHandlers } from './vm/migration-handlers.ts';
import { OpenConsoles } from './vm/open-consoles.ts';
import { OpenImports } from './vm/open-imports.ts';
import { plainVmHandlers } from './vm/plain-handlers.ts';
import { powerHandlers } from './vm/power-handlers.ts';
import { shareHandlers } from './vm/share-handlers.ts';
import { snapshotHandlers } from './vm/snapshot-handlers.ts';
import { parseUploads } from './vm/upload.ts';
import { vmHandlers } from './vm/vm-handlers.ts';

export interface ApiOptions {
  readonly socketPath: string;
  readonly manager: Manager;
  readonly hostCommands: HostCommands;
  readonly log: Log;
  /** Dates the replies. Absent: the machine's clock does. */
  readonly clock?: Pick<Clock, 'wallTime'>;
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
  const { socketPath, log, clock } = options;
  const app = createApp(log, options.heartbeatMs);
  if (clock !== undefined) {
    app.addHook('onSend', (_request, reply, _payload, done) => {
      reply.header('date', new Date(clock.wallTime()).toUTCString());
      done();
    });
  }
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
  const imports = new OpenImports(manager);
  const consoles = new OpenConsoles();
  const disks = new ServedDisks();
  const streams = createEventStreams(heartbeatMs);
  const closing = new AbortController();
  markWhenRemoved(app, manager);
  holdWhileStarting(app, manager);
  routeUpgrades(app);
  parseUploads(app);
  bindRoutes<typeof generalRoutes>(app, manager, {
    ...clusterHandlers(manager),
    ...capacityHandlers(manager),
    ...hostHandlers(manager, hostCommands),
    ...deviceHandlers(manager),
    ...maintenanceHandlers(manager),
    ...fenceAgentHandlers(manager),
    ...vmHandlers(manager),
    ...powerHandlers(manager),
    ...batchHandlers(manager, closing.signal),
    ...definitionHandlers(manager),
    ...exportHandlers(manager),
    ...guestAgentHandlers(manager),
    ...shareHandlers(manager),
    ...migrationHandlers(manager),
    ...snapshotHandlers(manager),
    ...plainVmHandlers(manager),
    ...binHandlers(manager),
    ...imageHandlers(manager, imports),
    ...importHandlers(manager, imports),
    ...consoleHandlers(manager, consoles),
    ...diskHandlers(manager, disks),
    ...storageHandlers(manager),
    ...backupFileHandlers(manager),
    ...plainStorageHandlers(manager),
    ...restoreHandlers(manager),
    ...plainStandbyHandlers(manager),
    ...taskHandlers(manager),
    ...plainClusterHandlers(manager),
    ...updateHandlers(manager),
    ...hostNetworkHandlers(manager),
    ...qualificationHandlers(manager),
    ...historyHandlers(manager, streams),
    ...firewallHandlers(manager),
    ...privateNetworkHandlers(manager),
    ...devicePoolHandlers(manager),
    ...webhookHandlers(manager),
    ...plainMonitoringHandlers(manager),
    ...monitoringHandlers(manager, app),
  });
  return {
    async close() {
      closing.abort();
      streams.close();
      consoles.close();
      imports.close();
      await disks.close();
    },
  };
}
