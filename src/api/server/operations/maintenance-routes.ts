// Routes for maintenance, and for the shutdown of a host or of the cluster.

import type { Manager } from '../../../manager/api.ts';
import {
  clusterShutdownTask,
  hostShutdownTask,
  maintenanceTask,
} from '../../../manager/tasks/cluster-tasks.ts';
import { HostParamsSchema } from '../../../schema/cluster/cluster.ts';
import {
  type ClusterShutdownReply,
  ClusterShutdownRequestSchema,
  ClusterShutdownSchema,
  type HostShutdownReply,
  HostShutdownRequestSchema,
  HostShutdownSchema,
  type MaintenanceReply,
  MaintenanceRequestSchema,
  MaintenanceStatusSchema,
  StopQuerySchema,
  type StopVerdictReply,
  StopVerdictSchema,
} from '../../../schema/cluster/maintenance.ts';
import type { App } from '../app.ts';
import { namingTask, replyAfterTask } from '../tasks/task-replies.ts';

export function addMaintenanceRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/hosts/:host/maintenance',
    {
      schema: {
        summary: "Get the state of a host's maintenance.",
        params: HostParamsSchema,
        returns: MaintenanceStatusSchema,
      },
    },
    (request): Promise<MaintenanceReply> => manager.maintenance.status(request.params.host),
  );
  app.put(
    '/v1/hosts/:host/maintenance',
    {
      schema: {
        summary: "Begin or end a host's maintenance.",
        details: 'The VMs move afterwards. It fails with `conflict` if objects depend on the host.',
        params: HostParamsSchema,
        body: MaintenanceRequestSchema,
        supports: ['task'],
        returns: MaintenanceStatusSchema,
      },
    },
    async ({ params, body }, reply): Promise<MaintenanceReply> => {
      const status = await manager.maintenance.set(params.host, body);
      if (status.on) namingTask(reply, (user) => maintenanceTask(manager, user, status));
      return status;
    },
  );
  app.get(
    '/v1/cluster/ok-to-stop',
    {
      schema: {
        summary: 'Check whether every object stays accessible if these hosts stop.',
        querystring: StopQuerySchema,
        returns: StopVerdictSchema,
      },
    },
    (request): Promise<StopVerdictReply> =>
      manager.maintenance.okToStop(request.query.hosts.split(',')),
  );
  addHostShutdownRoutes(app, manager);
  addClusterShutdownRoutes(app, manager);
}

function addHostShutdownRoutes(app: App, manager: Manager): void {
  const path = '/v1/host/shutdown';
  const returns = HostShutdownSchema;
  app.post(
    path,
    {
      schema: {
        summary: 'Empty this host before it is powered off.',
        details: 'The reply comes when that is done. A second request joins the first.',
        body: HostShutdownRequestSchema,
        supports: ['task', 'respond-async'],
        returns,
      },
    },
    ({ body }, reply) =>
      replyAfterTask(manager, reply, (user) => hostShutdownTask(manager, user, body)),
  );
  app.get(
    path,
    { schema: { summary: "Get the progress of this host's shutdown.", returns } },
    (): HostShutdownReply => manager.shutdown.hostStatus(),
  );
  app.delete(
    path,
    { schema: { summary: "Cancel this host's shutdown.", returns } },
    (): HostShutdownReply => manager.shutdown.cancelHost(),
  );
}

function addClusterShutdownRoutes(app: App, manager: Manager): void {
  const path = '/v1/cluster/shutdown';
  const returns = ClusterShutdownSchema;
  app.post(
    path,
    {
      schema: {
        summary: 'Shut down all guests until the cluster is back.',
        details: 'The reply comes when they have stopped or the time is up. Check `vms` in it.',
        body: ClusterShutdownRequestSchema,
        supports: ['task', 'respond-async'],
        returns,
      },
    },
    ({ body }, reply) =>
      replyAfterTask(manager, reply, (user) => clusterShutdownTask(manager, user, body)),
  );
  app.get(
    path,
    { schema: { summary: 'Get the progress of a cluster shutdown.', returns } },
    (): ClusterShutdownReply => manager.shutdown.clusterStatus(),
  );
  app.delete(
    path,
    { schema: { summary: 'End a cluster shutdown, so that the guests start again.', returns } },
    (): Promise<ClusterShutdownReply> => manager.shutdown.cancelCluster(),
  );
}
