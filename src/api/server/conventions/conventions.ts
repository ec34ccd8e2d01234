// Applies what many routes have in common to each route as it is added.

import type { FastifyInstance } from 'fastify';
import { assertHeadersSupported } from './headers.ts';
import { addPaging } from './lists.ts';
import { Replays } from './replays.ts';
import { SettingTags } from './setting-tags.ts';

export function addConventions(app: Pick<FastifyInstance, 'addHook'>): void {
  const settingTags = new SettingTags();
  const replays = new Replays();
  app.addHook('onRoute', (route) => {
    addPaging(route);
    settingTags.addTo(route);
    replays.addTo(route);
  });
  app.addHook('preValidation', async (request) => assertHeadersSupported(request));
}
