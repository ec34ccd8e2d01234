// Binds handlers to the route table, and does for each route what its entry declares.

import type { Manager } from '../../manager/api.ts';
import { HoldfastError } from '../../model/errors.ts';
import { type Saved, unsavedText } from '../../model/text/unsaved-text.ts';
import { formatPath } from '../../schema/problems.ts';
import type { TaskReply } from '../../schema/tasks.ts';
import { type Route, routeList } from '../routes/route-list.ts';
import type { RouteKey } from '../routes/table.ts';
import type { App } from './app.ts';
import { paged } from './conventions/lists.ts';
import { Replays } from './conventions/replays.ts';
import { SettingTags } from './conventions/setting-tags.ts';
import type { AnyHandler, Handlers } from './handlers.ts';
import { filtered } from './projects/reply-filters.ts';
import { checkVm } from './vm/checks.ts';

export const maxSecretBodyBytes = 4096;

export function bindRoutes<Table = never>(
  app: App,
  manager: Manager,
  handlers: NoInfer<Handlers<Table>>,
): void {
  const settingTags = new SettingTags();
  const replays = new Replays();
  for (const route of routeList) {
    const own = (handlers as Partial<Record<RouteKey, AnyHandler>>)[route.key];
    if (own === undefined) continue;
    const { method, url, params, query, body, secretBody } = route;
    let handler = typeof route.reply === 'string' || route.stream ? own : withJsonReply(route, own);
    handler = filtered(route.key, handler);
    if (route.isPaged) handler = paged(route, handler);
    if (route.settingKeys) handler = settingTags.wrap(route, route.settingKeys, handler);
    if (route.isReplayable) handler = replays.wrap(handler);
    const bodyLimit = route.maxBodyBytes ?? (secretBody ? maxSecretBodyBytes : undefined);
    app.route({
      method,
      url,
      config: { route },
      schema: {
        ...(params && { params }),
        ...(query && { querystring: query }),
        ...(body && { body }),
      },
      ...(bodyLimit && { bodyLimit }),
      attachValidation: secretBody !== undefined,
      handler(request, reply) {
        if (request.validationError !== undefined)
          throw secretRefusal(request.validationError, secretBody);
        if (route.needs) manager.upgrade.require(route.needs);
        checkVm(manager, route, request);
        if (route.status) reply.code(route.status);
        return handler(request, reply);
      },
    });
  }
}

/** Names the key and its rule, and never a value. An unknown key may be a misplaced secret, so it is not named. */
function secretRefusal(error: Error, expected: string | undefined): HoldfastError {
  const details = error instanceof HoldfastError ? error.details : undefined;
  const text =
    details?.kind === 'invalid-field' && details.path.length > 0
      ? `\`${formatPath(details.path)}\`: ${details.problem}`
      : `expected ${expected}`;
  return new HoldfastError('bad-request', `The request is invalid: ${text}`, { details });
}

/** Access that a restart would give back must not look withdrawn to a script. */
function assertSaved(saved: Saved): void {
  const [text, hint] = (saved.durableOn?.length === 0 && unsavedText(saved)) || [];
  if (text !== undefined) throw new HoldfastError('disk-error', text, { hint: hint ?? '' });
}

function withJsonReply(route: Route, handler: AnyHandler): AnyHandler {
  return async (request, reply) => {
    const value = await handler(request, reply);
    if (route.revokes) assertSaved(value as Saved);
    if (route.taskResult) reply.header('holdfast-task', (value as TaskReply).id);
    return route.reply !== undefined || reply.statusCode === 202 ? value : {};
  };
}
