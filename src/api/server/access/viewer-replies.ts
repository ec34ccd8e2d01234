// Leaves user data and answer files, which often hold passwords and keys, out of every JSON reply to a viewer. So
// too the digest of the request that created a VM, against which guesses of the user data could be checked, and the
// commands and queries of service checks. For the member of a project, it also hides the notes and errors that may name the VMs of others.

import type { FastifyInstance, FastifyRequest } from 'fastify';
import { errorCatalogue, errorFrom } from '../../../model/errors.ts';
import type { Action } from '../../../model/facts/action.ts';
import { type Subject } from '../../../model/facts/subject.ts';
import { publicCheck } from '../../../model/recorded-values.ts';
import { type ErrorReply } from '../../../schema/common.ts';
import { askAdmin, type Scope, scopes, withheld } from '../projects/scope.ts';
import { tokenOf } from './callers.ts';
import { withoutRepositoryPaths } from './repository-paths.ts';

const secretKeys = ['userData', 'unattend', 'idempotency'];

/** The hook covers replies that are text. A route that sends JSON as bytes must call this itself. */
export function visibleJson(request: FastifyRequest, reply: string): string {
  const whole = withoutRepositoryPaths(request, reply);
  const token = tokenOf(request);
  if (token === null || token.role === 'operator' || token.role === 'admin') return whole;
  const scope = scopes.get(request);
  const json = scope === undefined ? whole : withoutForeignVms(scope, whole);
  if (scope !== undefined && request.routeOptions.config.route?.role !== 'viewer') return json;
  if (![...secretKeys, 'checks'].some((key) => json.includes(`"${key}":`))) return json;
  const operated = token.projects.filter(({ role }) => role === 'operator');
  /** The definitions of the VMs that the caller operates, and their parts. */
  const open = new Set<unknown>();
  return JSON.stringify(
    JSON.parse(json),
    function (this: { project?: unknown }, key, value: unknown) {
      if (open.has(this) || operated.some(({ project }) => project === this.project)) {
        open.add(value);
        return value;
      }
      if (key === 'checks' && Array.isArray(value)) return value.map(visibleCheck);
      return secretKeys.includes(key) ? undefined : value;
    },
  );
}

/** Errors, and the notes and warnings of VMs and tasks, can be anywhere in a reply. */
function withoutForeignVms(scope: Scope, json: string): string {
  if (!/"(todo|fix|warning|note)":"/.test(json)) return json;
  return JSON.stringify(JSON.parse(json), (_key, value: Record<string, unknown> | null) => {
    if (typeof value !== 'object' || value === null) return value;
    if ('fix' in value) return followable(scope, value, 'fix');
    if ('todo' in value) {
      const isReadable = scope.mayRead(value['subjects'] as Subject[]);
      return followable(scope, isReadable ? value : hiddenError(value['code']), 'todo');
    }
    const hidden = ['warning', ...('spec' in value ? ['note'] : [])].filter((key) => value[key]);
    const instead = Object.fromEntries(hidden.map((key) => [key, withheld]));
    return hidden.length === 0 ? value : scope.readable(value, instead);
  });
}

/** `key` names the sentence that quotes the actions. */
function followable(scope: Scope, said: object, key: 'todo' | 'fix'): object {
  const { actions = [] } = said as { actions?: readonly Action[] };
  const isOpen = actions.every((action) => scope.mayFollow(action));
  return isOpen ? said : { ...said, [key]: askAdmin, actions: [] };
}

function hiddenError(given: unknown): ErrorReply {
  const { code, hint, actions } = errorFrom({ code: String(given), message: '' });
  return { code, message: `${errorCatalogue[code].meaning} ${withheld}`, todo: hint, actions };
}

function visibleCheck(check: unknown): unknown {
  return typeof check === 'string' ? publicCheck(check) : check;
}

export function hideSecretsFromViewers(app: Pick<FastifyInstance, 'addHook'>): void {
  app.addHook('onSend', async (request, reply, payload) => {
    const isJson = String(reply.getHeader('content-type')).includes('json');
    return isJson && typeof payload === 'string' ? visibleJson(request, payload) : payload;
  });
}
