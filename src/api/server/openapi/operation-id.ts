// The operation id of a route, from its method and path: `listVms`, `getVm`, `createVm`, `startVm`, `setUserRole`.
// Generated clients name their methods after these, so an id never changes.

import type { Route } from './route-list.ts';

/** Where the path has no verb, or has it in the middle. */
const irregular: Readonly<Record<string, string>> = {
  'GET /v1/backups': 'listBackups',
  'GET /v1/openapi.json': 'getOpenApi',
  'GET /v1/tasks': 'listTasks',
  'GET /v1/vms/:vm/why': 'explainVm',
  'GET /v1/hosts/:host/why': 'explainHost',
  'POST /v1/browser-session': 'createBrowserSession',
  'POST /v1/cluster/balance/disks': 'balanceDisks',
  'POST /v1/cluster/what-if': 'predictFailures',
  'POST /v1/host/prepare-restart': 'prepareHostRestart',
  'POST /v1/hosts/tokens': 'createJoinToken',
  'POST /v1/policies/:policy/default': 'setDefaultPolicy',
  'POST /v1/session': 'createSession',
  'POST /v1/storages/:storage/default': 'setDefaultStorage',
  'POST /v1/vms/:vm/boot': 'setVmBoot',
  'POST /v1/vms/:vm/cdrom': 'setVmCdrom',
  'POST /v1/vms/:vm/console/input': 'sendVmConsoleInput',
  'POST /v1/vms/:vm/disks/:disk/policy': 'setVmDiskPolicy',
  'POST /v1/vms/:vm/migrate/cancel': 'cancelVmMigration',
  'POST /v1/vms/:vm/required': 'setVmDiskRequired',
};

const verbs: Readonly<Record<string, string>> = {
  GET: 'get',
  PUT: 'set',
  PATCH: 'update',
  DELETE: 'delete',
};

const singular = (noun: string): string => noun.replace(/ies$/, 'y').replace(/s$/, '');

export function operationId({ method, url, schema }: Route): string {
  return (
    irregular[`${method} ${url}`] ?? camelCase(wordsOf(method, url, Array.isArray(schema.returns)))
  );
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
