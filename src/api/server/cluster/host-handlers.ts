// Handlers for the hosts: joining, certificates, restarts and removal.

import type { Manager } from '../../../manager/api.ts';
import { removeHostTask } from '../../../manager/request-tasks/cluster-tasks.ts';
import { limits } from '../../../model/limits.ts';
import type {
  CaKeyShareReply,
  CaRotationReply,
  RotatedCertificateReply,
} from '../../../schema/cluster/certificate.ts';
import type { hostRoutes } from '../../routes/cluster/hosts.ts';
import { replyAfterTask } from '../conventions/task-replies.ts';
import type { Handlers } from '../handlers.ts';

/** What the daemon itself does for the API, rather than the manager. */
export interface HostCommands {
  /** Creates a join token; rejects if this host does not have the key of the cluster CA. */
  createToken(): Promise<string>;
  /** Copies the key to these hosts; if there are none, to as many as it takes for three to have it. */
  shareCaKey(hosts: readonly string[]): Promise<CaKeyShareReply>;
  rotateCertificate(host: string): Promise<RotatedCertificateReply>;
  caRotation(): Record<'status' | 'start' | 'cancel', () => Promise<CaRotationReply>> & {
    request(): Promise<string>;
    sign(host: string, request: string): Promise<string>;
    accept(signed: string, fingerprint: string): Promise<CaRotationReply>;
    finish(without: readonly string[], force: boolean): Promise<CaRotationReply>;
  };
}

export function hostHandlers(
  manager: Manager,
  commands: HostCommands,
): Handlers<typeof hostRoutes> {
  return {
    'GET /v1/hosts': async ({ query }) => {
      const loads = query.load === 'true' ? await manager.capacity.loads() : null;
      const hosts = await manager.hostDetails({ repair: query.repair === 'true' });
      return hosts.map((host) => ({
        ...host,
        ...(loads && { load: loads.get(host.name) ?? null }),
      }));
    },
    'POST /v1/hosts/tokens': async () => ({ token: await commands.createToken() }),
    'POST /v1/cluster/ca-key/share': ({ body }) => commands.shareCaKey(body.hosts ?? []),
    'GET /v1/cluster/ca': () => commands.caRotation().status(),
    'POST /v1/cluster/ca/start': () => commands.caRotation().start(),
    'POST /v1/cluster/ca/request': async () => ({ request: await commands.caRotation().request() }),
    'POST /v1/cluster/ca/sign': async ({ body }) => ({
      signed: await commands.caRotation().sign(body.host, body.request),
    }),
    'POST /v1/cluster/ca/accept': ({ body }) =>
      commands.caRotation().accept(body.signed, body.fingerprint),
    'POST /v1/cluster/ca/finish': ({ body }) =>
      commands.caRotation().finish(body.without ?? [], body.force ?? false),
    'POST /v1/cluster/ca/cancel': () => commands.caRotation().cancel(),
    'POST /v1/hosts/:host/certificate/rotate': ({ params }) =>
      commands.rotateCertificate(params.host),
    'POST /v1/host/prepare-restart': ({ body }) =>
      manager.prepareRestart(body.forMs ?? limits.defaultRestartMs),
    'POST /v1/hosts/:host/confirm-off': ({ params }) => manager.confirmOff(params.host),
    'DELETE /v1/hosts/:host': ({ params, query }, reply) =>
      replyAfterTask(manager, reply, (user) =>
        removeHostTask(manager, user, params.host, { force: query.force === 'true' }),
      ),
  };
}
