// Decorates the port of backup repositories, so that an address may be a name. A name is resolved at each call, on the host
// that makes it, which keeps keys and credentials out of orders, records and tasks.

import type { RepositoryAccess, RepositoryAddress } from '../../../model/backup/backup.ts';
import { isRepositoryName, type NamedRepository } from '../../../model/backup/named-repository.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { sameJson } from '../../../model/json.ts';
import type { ClusterSettings } from '../../../model/settings/settings.ts';
import type { BackupRepositories } from '../../../ports/backup-repositories.ts';

type Call = (at: RepositoryAddress, ...rest: unknown[]) => unknown;

export function repositoryNamed(settings: ClusterSettings, name: string): NamedRepository {
  const named = settings.get('backupRepository', name);
  if (named !== null) return named;
  throw new HoldfastError('unknown-object', `There is no backup repository named ${name}`, {
    hint: advise`Run ${action('GET /v1/backup-repositories')} to see the names.`,
  });
}

/** With an unknown name, `open` and `list` reject, and the other calls throw. */
export function resolvingNames(
  port: BackupRepositories,
  settings: ClusterSettings,
): BackupRepositories {
  function resolved(at: RepositoryAddress): RepositoryAccess {
    if (!isRepositoryName(at.path)) {
      const key = at.keyOf === undefined ? undefined : repositoryNamed(settings, at.keyOf).key;
      return key === undefined ? at : { ...at, key };
    }
    const named = repositoryNamed(settings, at.path);
    if (at.keyFile === undefined) return { ...named, id: at.id ?? named.id };
    const text = `Repository ${at.path} takes no key file, because the cluster has its settings`;
    throw new HoldfastError('bad-request', text, { hint: 'Leave out the key file.' });
  }
  const calls = (Object.entries(port) as [string, Call][]).map(([name, call]): [string, Call] => [
    name,
    (at, ...rest) => call(resolved(at), ...rest),
  ]);
  return {
    ...port,
    ...Object.fromEntries(calls),
    // If a named repository is missing, its share is probably not mounted.
    open: async (at, options) =>
      port.open(resolved(at), isRepositoryName(at.path) ? { ...options, create: false } : options),
    list: async (at, detail) => port.list(resolved(at), detail),
    // A fill loses nothing by beginning again, and so it gets a new bandwidth limit.
    fill(at, ...rest) {
      const named = (): NamedRepository | null => settings.get('backupRepository', at.path);
      const [before, job] = [named(), port.fill(resolved(at), ...rest)];
      const stop = settings.onChange(() => sameJson(named(), before) || job.cancel());
      return { ...job, done: job.done.finally(stop) };
    },
    copy: (from, to, ...rest) => port.copy(resolved(from), resolved(to), ...rest),
  };
}
