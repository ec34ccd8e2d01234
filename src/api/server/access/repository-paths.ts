// The directory of a named repository is a path on the hosts, which only admins learn. Errors of its worker, and the tasks
// and events that quote them, name that directory, so all others get the repository's name in its place.

import type { FastifyInstance, FastifyRequest } from 'fastify';
import type { Manager } from '../../../manager/api.ts';
import { tokenOf } from './callers.ts';

/** The keys of Holdfast's own sentences, and of a setting's change in an event. What users and guests have written stays as it is. */
const sentenceKeys = new Set(
  'message reason todo hint fix text title summary details obstacle effect problem warning error startError note notes from to'.split(
    ' ',
  ),
);

const managers = new WeakMap<FastifyRequest, Manager>();

/** For a reply that has only what users have written, under whatever keys. They may write it back. */
export function keepAsWritten(request: FastifyRequest): void {
  managers.delete(request);
}

export function hideRepositoryPaths(app: Pick<FastifyInstance, 'addHook'>, manager: Manager): void {
  app.addHook('onRequest', async (request) => void managers.set(request, manager));
}

export function withoutRepositoryPaths(request: FastifyRequest, json: string): string {
  if ((tokenOf(request)?.role ?? 'admin') === 'admin') return json;
  const quoted = (managers.get(request)?.namedRepositories.directories() ?? []).filter(([path]) =>
    json.includes(JSON.stringify(path).slice(1, -1)),
  );
  if (quoted.length === 0) return json;
  const names = new Map(quoted);
  const paths = [...names.keys()]
    .sort((a, b) => b.length - a.length)
    .map((it) => RegExp.escape(it));
  const pattern = new RegExp(`(?<![\\w./-])(?:${paths.join('|')})(?![\\w-])`, 'g');
  const hidden = (value: unknown): unknown =>
    typeof value === 'string' ? value.replace(pattern, (path) => names.get(path) ?? '') : value;
  return JSON.stringify(JSON.parse(json), (key, value: unknown) => {
    if (key === 'location' && names.has(value as string)) return undefined;
    if (!sentenceKeys.has(key)) return value;
    return Array.isArray(value) ? value.map(hidden) : hidden(value);
  });
}
