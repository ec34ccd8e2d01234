// Asks the cluster for the names to complete. Someone waits at the keyboard, so this gives up quickly and in silence.

import { type ApiClient, ApiError, createClient } from '../../api/client/client.ts';
import { type ContextOptions, findContext } from '../shell/context.ts';
import type { Io } from '../shell/io.ts';
import type { NameKind } from './value-kinds.ts';

const hostTimeoutMs = 500;
/** No further host is tried after this time. */
const searchTimeoutMs = 900;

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
  if (kind === 'host') return (await client.hosts()).map(({ name }) => name);
  if (kind === 'policy') return (await client.call('GET /v1/policies')).map(({ name }) => name);
  if (kind === 'image') return (await client.call('GET /v1/images')).map(({ name }) => name);
  if (kind === 'project') return (await client.call('GET /v1/projects')).map(({ name }) => name);
  if (kind === 'user') return (await client.call('GET /v1/users')).map(({ name }) => name);
  if (kind === 'storage') return (await client.call('GET /v1/storages')).map(({ name }) => name);
  if (kind === 'task')
    return (await client.call('GET /v1/tasks', { query: { limit: '50' } })).tasks.map(
      ({ id }) => id,
    );
  if (kind === 'repository')
    return (await client.call('GET /v1/backup-repositories')).map(({ name }) => name);
  if (kind === 'webhook') return (await client.call('GET /v1/webhooks')).map(({ name }) => name);
  if (kind === 'email')
    return (await client.call('GET /v1/email-notifications')).map(({ name }) => name);
  if (kind === 'case') {
    const { chooseCases } = await import('../../simulator/rehearsal/cases.ts');
    return chooseCases(await client.call('GET /v1/cluster/model')).map(({ id }) => id);
  }
  if (kind === 'snapshot') {
    const snapshots = vm === undefined ? [] : ((await client.vm(vm)).spec.snapshots ?? []);
    return snapshots.map(({ name }) => name);
  }
  const vms = await client.vms();
  if (kind === 'vm') return vms.map(({ name }) => name);
  return vms.flatMap(({ name, spec }) => {
    const disks = spec.disks.flatMap((disk) => ('path' in disk ? [] : [disk.name]));
    return [...disks, ...(kind === 'object' ? ['namespace'] : [])].map((one) => `${name}/${one}`);
  });
}
