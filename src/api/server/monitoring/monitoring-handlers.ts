// Handlers for monitoring systems and load balancers, the load of VMs and hosts, and the API's own description.

import type { FastifyReply } from 'fastify';
import { prometheusContentType } from 'prom-client';
import type { Manager } from '../../../manager/api.ts';
import type { monitoringRoutes } from '../../routes/monitoring/monitoring.ts';
import { routeList } from '../../routes/route-list.ts';
import type { App } from '../app.ts';
import type { Handlers } from '../handlers.ts';
import { scopes } from '../projects/scope.ts';
import { Metrics } from './metrics.ts';
import type { State } from './state-metrics.ts';

export function monitoringHandlers(manager: Manager, app: App): Handlers<typeof monitoringRoutes> {
  const metrics = new Metrics();
  let unsubscribe = (): void => {};
  app.addHook('onReady', async () => {
    unsubscribe = manager.monitoring.onObservation((observation) => metrics.observe(observation));
  });
  app.addHook('onClose', async () => unsubscribe());
  let description: Promise<Buffer> | undefined;
  return {
    'GET /metrics': async (_request, reply) => {
      const text = await metrics.render(await stateOf(manager, app), scopes.get(reply.request));
      return reply.type(prometheusContentType).send(text);
    },
    'GET /healthz': (_request, reply) => probeReply(reply, true),
    'GET /readyz': async (_request, reply) => probeReply(reply, await manager.monitoring.isReady()),
    'GET /v1/vms/:vm/stats': ({ params, query }) =>
      manager.stats.ofVm(params.vm, { ...query, after: Number(query.after ?? -1) }),
    'GET /v1/hosts/:host/workers': ({ params }) => manager.ioWorkers(params.host),
    'GET /v1/hosts/:host/stats': ({ params, query }) =>
      manager.stats.ofHost(params.host, { ...query, after: Number(query.after ?? -1) }),
    'GET /v1/cluster/load': () => manager.stats.latest(),
    'GET /v1/used-space': ({ query }) => manager.usedSpace.of(query.vm),
    'GET /v1/openapi.json': async (_request, reply) => {
      description ??= describe(app);
      return reply.type('application/json; charset=utf-8').send(await description);
    },
  };
}

async function stateOf(manager: Manager, app: App): Promise<State> {
  const { containment } = manager.monitoring;
  const listed = <Item>(part: string, list: () => readonly Item[]): readonly Item[] =>
    containment.attempt(`the metrics of ${part}`, list) ?? [];
  const lists = {
    webhooks: listed('webhooks', () => manager.webhooks.list()),
    emails: listed('notifications', () => manager.email.list()),
    schedules: listed('backup schedules', () => manager.backupSchedules.own()),
    jobs: listed('backup jobs', () => manager.backupJobs.known()),
    backupAges: listed('backups', () => manager.backupAges()),
    standbys: listed('standby VMs', () => manager.standbys.own()),
    pools: listed('device pools', () => manager.pools.counts()),
  };
  const snapshot = await manager.monitoring.snapshot();
  const all =
    snapshot.status.storages &&
    (await containment.awaited('the metrics of storages', () => manager.storages.list()));
  const storages = all?.filter(({ type }) => type === 'ceph') ?? [];
  const spaces =
    (await containment.awaited('the metrics of used space', () => manager.usedSpace.own())) ?? [];
  return { ...snapshot, ...lists, storages, spaces, requests: app.admission.queue, containment };
}

/** No details, because probes need no login. */
function probeReply(reply: FastifyReply, isOk: boolean): FastifyReply {
  return reply
    .code(isOk ? 200 : 503)
    .type('text/plain; charset=utf-8')
    .send(isOk ? 'ok\n' : 'not ready\n');
}

/** The generator is loaded and run at the first request, not at the daemon's start. */
async function describe(app: App): Promise<Buffer> {
  const { openApiDocument } = await import('../openapi/document.ts');
  const routes = routeList.filter(({ method, url }) => app.hasRoute({ method, url }));
  return Buffer.from(JSON.stringify(await openApiDocument(routes)));
}
