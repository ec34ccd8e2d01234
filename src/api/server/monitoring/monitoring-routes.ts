// Routes for monitoring systems and load balancers. They have their conventional paths, outside `/v1`.

import type { FastifyReply } from 'fastify';
import { prometheusContentType } from 'prom-client';
import type { Manager } from '../../../manager/api.ts';
import type { App } from '../app.ts';
import { Metrics } from './metrics.ts';
import { addStatsRoute } from './stats-route.ts';

export function addMonitoringRoutes(app: App, manager: Manager): void {
  addStatsRoute(app, manager);
  const metrics = new Metrics();
  let unsubscribe = (): void => {};
  app.addHook('onReady', async () => {
    unsubscribe = manager.monitoring.onObservation((observation) => metrics.observe(observation));
  });
  app.addHook('onClose', async () => unsubscribe());

  app.get(
    '/metrics',
    {
      schema: {
        summary: 'Get the metrics of this host.',
        returns: 'The Prometheus text format.',
      },
    },
    async (_request, reply) => {
      const snapshot = await manager.monitoring.snapshot();
      const all = snapshot.status.storages === undefined ? [] : await manager.storages.list();
      const storages = all.filter(({ type }) => type === 'ceph');
      const text = await metrics.render({
        ...snapshot,
        storages,
        webhooks: manager.webhooks.list(),
        schedules: manager.backupSchedules.own(),
      });
      return reply.type(prometheusContentType).send(text);
    },
  );
  app.get(
    '/healthz',
    { schema: { summary: 'Check that the daemon responds.', returns: 'The text `ok`.' } },
    (_request, reply) => probeReply(reply, true),
  );
  app.get(
    '/readyz',
    {
      schema: {
        summary: 'Check that this host has an HA master and a working store.',
        returns: 'The text `ok`, or `not ready` with status 503.',
      },
    },
    async (_request, reply) => probeReply(reply, await manager.monitoring.isReady()),
  );
}

/** No details, because probes need no login. */
function probeReply(reply: FastifyReply, isOk: boolean): FastifyReply {
  return reply
    .code(isOk ? 200 : 503)
    .type('text/plain; charset=utf-8')
    .send(isOk ? 'ok\n' : 'not ready\n');
}
