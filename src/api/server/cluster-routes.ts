// Routes for the cluster as a whole, its upgrade and its hosts.

import type { Manager } from '../../manager/api.ts';
import { removeHostTask } from '../../manager/tasks/cluster-tasks.ts';
import { limits } from '../../model/limits.ts';
import {
  type CaKeyShareReply,
  CaKeyShareRequestSchema,
  CaKeyShareSchema,
} from '../../schema/cluster/ca-key.ts';
import {
  type RotatedCertificateReply,
  RotatedCertificateSchema,
} from '../../schema/cluster/certificate.ts';
import {
  type ClusterReply,
  ClusterStatusSchema,
  HostInfoSchema,
  HostParamsSchema,
  HostQuerySchema,
  HostRemovalSchema,
  type HostReply,
  type RecoveryReply,
  type TokenReply,
  TokenSchema,
  VmRecoverySchema,
} from '../../schema/cluster/cluster.ts';
import {
  type RestartPreparationReply,
  RestartPreparationSchema,
  RestartRequestSchema,
} from '../../schema/cluster/restart.ts';
import { type UpgradeReply, UpgradeStatusSchema } from '../../schema/cluster/upgrade.ts';
import { NothingSchema } from '../../schema/common.ts';
import type { App } from './app.ts';
import { replyAfterTask } from './tasks/task-replies.ts';

/** What the daemon itself does for the API, rather than the manager. */
export interface HostCommands {
  /** Creates a join token; rejects if this host does not have the key of the cluster CA. */
  createToken(): Promise<string>;
  /** Copies the key to these hosts; if there are none, to as many as it takes for three to have it. */
  shareCaKey(hosts: readonly string[]): Promise<CaKeyShareReply>;
  rotateCertificate(host: string): Promise<RotatedCertificateReply>;
}

export function addClusterRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/cluster',
    { schema: { summary: 'Get the status of the cluster.', returns: ClusterStatusSchema } },
    async (): Promise<ClusterReply> => {
      const { tolerance, warnings } = await manager.capacity.forecast();
      const status = manager.status();
      return { ...status, tolerance, warnings: [...status.warnings, ...warnings] };
    },
  );
  app.get(
    '/v1/recoveries',
    {
      schema: {
        summary: 'List the timelines of recent failovers. Ask the master.',
        returns: [VmRecoverySchema],
      },
    },
    (): readonly RecoveryReply[] => manager.recoveries(),
  );
  app.get(
    '/v1/cluster/upgrade',
    { schema: { summary: 'Get the state of a rolling upgrade.', returns: UpgradeStatusSchema } },
    (): Promise<UpgradeReply> => manager.upgrade.status(),
  );
  app.post(
    '/v1/cluster/upgrade/finish',
    {
      schema: {
        summary: 'Raise the feature level. This cannot be undone.',
        body: NothingSchema,
        returns: UpgradeStatusSchema,
      },
    },
    (): Promise<UpgradeReply> => manager.upgrade.finish(),
  );
}

export function addHostRoutes(app: App, manager: Manager, commands: HostCommands): void {
  app.get(
    '/v1/hosts',
    {
      schema: {
        summary: 'List the hosts.',
        querystring: HostQuerySchema,
        returns: [HostInfoSchema],
      },
    },
    async ({ query }): Promise<readonly HostReply[]> => {
      if (query.load !== 'true') return manager.hosts();
      const loads = await manager.capacity.loads();
      return manager.hosts().map((host) => ({ ...host, load: loads.get(host.name) ?? null }));
    },
  );
  app.post(
    '/v1/hosts/tokens',
    {
      schema: {
        summary: 'Create a join token (status 201).',
        details:
          'The host needs the key of the cluster CA. A token is valid for one join, within an hour.',
        body: NothingSchema,
        returns: TokenSchema,
      },
    },
    async (_request, reply): Promise<TokenReply> => {
      const token = await commands.createToken();
      reply.code(201);
      return { token };
    },
  );
  app.post(
    '/v1/cluster/ca-key/share',
    {
      schema: {
        summary: 'Copy the key of the cluster CA to more hosts.',
        body: CaKeyShareRequestSchema,
        returns: CaKeyShareSchema,
      },
    },
    (request): Promise<CaKeyShareReply> => commands.shareCaKey(request.body.hosts ?? []),
  );
  app.post(
    '/v1/hosts/:host/certificate/rotate',
    {
      schema: {
        summary: 'Give a host a new key and certificate.',
        details: 'Open connections stay open. The old certificate is not revoked.',
        params: HostParamsSchema,
        body: NothingSchema,
        returns: RotatedCertificateSchema,
      },
    },
    ({ params }): Promise<RotatedCertificateReply> => commands.rotateCertificate(params.host),
  );
  app.post(
    '/v1/host/prepare-restart',
    {
      schema: {
        summary: "Get a longer lease for this host's guests, before its daemon is restarted.",
        details: 'The lease ends by itself. Check `problem` of each VM in the reply.',
        body: RestartRequestSchema,
        returns: RestartPreparationSchema,
      },
    },
    (request): Promise<RestartPreparationReply> =>
      manager.prepareRestart(request.body.forMs ?? limits.defaultRestartMs),
  );
  app.delete(
    '/v1/hosts/:host',
    {
      schema: {
        summary: 'Remove a host that is down, permanently.',
        params: HostParamsSchema,
        querystring: HostRemovalSchema,
        supports: ['task', 'respond-async'],
      },
    },
    ({ params, query }, reply) =>
      replyAfterTask(manager, reply, (user) =>
        removeHostTask(manager, user, params.host, { force: query.force === 'true' }),
      ),
  );
}
