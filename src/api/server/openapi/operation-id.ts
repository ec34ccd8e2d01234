// The operation id of a route, from its method and path: `listVms`, `getVm`, `createVm`, `startVm`, `setUserRole`.
// Generated clients name their methods after these, so an id never changes.

import type { Route } from '../../routes/route-list.ts';

const verbs: Readonly<Record<string, string>> = {
  GET: 'get',
  PUT: 'set',
  PATCH: 'update',
  DELETE: 'delete',
};

const singular = (noun: string): string => noun.replace(/ies$/, 'y').replace(/s$/, '');

export function operationId({ operationId: declared, method, url, reply }: Route): string {
  return declared ?? camelCase(wordsOf(method, url, Array.isArray(reply)));
}

function wordsOf(method: string, url: string, isList: boolean): string[] {
  const steps = url.replace(/^\/(v1\/)?/, '').split('/');
  const nouns = steps.flatMap((step, index) => {
    if (step.startsWith(':')) return [];
    return steps[index + 1]?.startsWith(':') === true ? singular(step) : step;
  });
  if (method === 'GET' && isList) return ['list', ...nouns];
  if (method !== 'POST') return [verbs[method] ?? method.toLowerCase(), ...nouns];
  const last = nouns.pop() ?? '';
  return last.endsWith('s') ? ['create', ...nouns, singular(last)] : [last, ...nouns];
}

function camelCase(words: readonly string[]): string {
  return words.join('-').replace(/\W+(\w)/g, (_, letter: string) => letter.toUpperCase());
}
