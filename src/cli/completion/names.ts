// Asks the cluster for the names to complete. Someone waits at the keyboard, so this gives up quickly and in silence.

import { type ApiClient, ApiError, createClient } from '../../api/client/client.ts';
import { type ContextOptions, findContext } from '../shell/context.ts';
import type { Io } from '../shell/io.ts';

const hostTimeoutMs = 500;
/** No further host is tried after this time. */
const searchTimeoutMs = 900;

const listRoutes = {
  vm: 'GET /v1/vms',
  host: 'GET /v1/hosts',
  site: 'GET /v1/sites',
  policy: 'GET /v1/policies',
  image: 'GET /v1/images',
  share: 'GET /v1/shares',
  binItem: 'GET /v1/recycle-bin',
  project: 'GET /v1/projects',
  firewallGroup: 'GET /v1/firewall-groups',
  privateNetwork: 'GET /v1/private-networks',
  user: 'GET /v1/users',
  storage: 'GET /v1/storages',
  repository: 'GET /v1/backup-repositories',
  webhook: 'GET /v1/webhooks',
  email: 'GET /v1/email-notifications',
} as const;

/** Things that only the cluster knows. */
export type NameKind =
  keyof typeof listRoutes | 'disk' | 'object' | 'snapshot' | 'case' | 'task' | 'pool';

export async function clusterNames(
  kind: NameKind,
  options: ContextOptions,
  env: Io['env'],
  /** The VM that the line names. */
  vm?: string,
): Promise<string[]> {
  const { sockets } = await findContext(options, env).catch(() => ({ sockets: [] }));
  const deadline = performance.now() + searchTimeoutMs;
  for (const socket of sockets) {
    try {
      const names = await namesOf(
        kind,
        createClient([socket], { questionTimeoutMs: hostTimeoutMs }),
        vm,
      );
      // The shell inserts them into the line unquoted.
      return names.filter((name) => /^[\w.:/-]+$/.test(name));
    } catch (error) {
      if (!(error instanceof ApiError) || performance.now() > deadline) break;
    }
  }
  return [];
}

async function namesOf(kind: NameKind, client: ApiClient, vm?: string): Promise<string[]> {
  if (kind === 'task')
    return (await client.call('GET /v1/tasks', { query: { limit: '50' } })).tasks.map(
      ({ id }) => id,
    );
  if (kind === 'pool') {
    const pools = await client.call('GET /v1/device-pools', { query: { states: false } });
    return pools.map(({ name }) => name);
  }
  if (kind === 'case') {
    const { pairableCases } = await import('../../simulator/rehearsal/cases.ts');
    const cases = pairableCases(await client.call('GET /v1/cluster/model'));
    return [...cases.map(({ id }) => id), 'reboot', 'pairs'];
  }
  if (kind === 'snapshot') {
    const snapshots = vm === undefined ? [] : ((await client.vm(vm)).spec.snapshots ?? []);
    return snapshots.map(({ name }) => name);
  }
  if (kind !== 'disk' && kind !== 'object')
    return (await client.call(listRoutes[kind])).map(({ name }) => name);
  return (await client.vms()).flatMap(({ name, spec }) => {
    const disks = spec.disks.flatMap((disk) => ('path' in disk ? [] : [disk.name]));
    return [...disks, ...(kind === 'object' ? ['namespace'] : [])].map((one) => `${name}/${one}`);
  });
}
