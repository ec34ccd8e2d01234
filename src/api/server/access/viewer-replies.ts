// Leaves cloud-init user data, which often holds passwords and keys, out of every JSON reply to a viewer. So
// too the digest of the request that created a VM, against which guesses of the user data could be checked, and the
// commands and queries of service checks. For the member of a project, it also hides the VMs of others in notes and errors.

import type { FastifyInstance, FastifyRequest } from 'fastify';
import { type Scope, scopes } from '../projects/scope.ts';
import { tokenOf } from './callers.ts';

const secretKeys = ['userData', 'idempotency'];

/** The hook covers replies that are text. A route that sends JSON as bytes must call this itself. */
export function visibleJson(request: FastifyRequest, whole: string): string {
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

/** These errors only repeat the request, so a hidden word would reveal that a VM has this name. */
const echoes = /^(unknown-|bad-request|forbidden|quota-exceeded)|^The name \S+ is not available$/;

function withoutForeignVms(scope: Scope, json: string): string {
  if (!/"(message|warning|note|waitReason|progress)":["{]/.test(json)) return json;
  return JSON.stringify(JSON.parse(json), function (this: { code?: string }, key, value: unknown) {
    if ('todo' in this && (key === 'subjects' || key === 'actions')) {
      const texts = (value as object[]).map((one) => JSON.stringify(one));
      return (value as object[]).filter((_, at) => scope.redact(texts[at] ?? '') === texts[at]);
    }
    if (typeof value !== 'string') return value;
    const isError =
      (['message', 'todo'].includes(key) || (key === 'reason' && 'todo' in this)) &&
      !echoes.test(this.code ?? '') &&
      !echoes.test(value);
    const isNote = ['warning', 'note', 'waitReason'].includes(key) || 'percent' in this;
    return isError || isNote ? scope.redact(value) : value;
  });
}

function visibleCheck(check: unknown): unknown {
  return typeof check === 'string' ? check.replace(/^(exec:|http:[^?]*\?).*/, '$1(hidden)') : check;
}

export function hideSecretsFromViewers(app: Pick<FastifyInstance, 'addHook'>): void {
  app.addHook('onSend', async (request, reply, payload) => {
    const isJson = String(reply.getHeader('content-type')).includes('json');
    return isJson && typeof payload === 'string' ? visibleJson(request, payload) : payload;
  });
}
