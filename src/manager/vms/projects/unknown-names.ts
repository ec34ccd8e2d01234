// Warns of the names in a project's settings that stand for nothing. They are accepted, because a script may create the
// project first.

import { imagePrefix } from '../../../model/images/image.ts';
import { builtInStorage } from '../../../model/storage/storage.ts';
import type { ProjectChangeBody } from '../../../schema/access/projects.ts';
import type { HostContext } from '../../context/host.ts';

export async function unknownNameWarnings(
  { settings, storage, policies }: HostContext,
  change: ProjectChangeBody,
): Promise<string[]> {
  const policyNames = ['default', ...(await policies.list()).map(({ name }) => name)];
  const storageNames = ['default', builtInStorage, ...settings.all('storage').keys()];
  const hasImage = (name: string): boolean =>
    storage.vmsNamed(imagePrefix + name).some((one) => one.name === imagePrefix + name);
  const unknown = (noun: string, names: readonly string[] = [], has: (name: string) => unknown) =>
    [...new Set(names)]
      .filter((name) => name !== '*' && !has(name))
      .map((name) => `There is no ${noun} ${name}. The project can use it once it exists.`);
  return [
    ...unknown('image', change.images, hasImage),
    ...unknown('storage policy', change.policies, (name) => policyNames.includes(name)),
    ...unknown('storage', change.storages, (name) => storageNames.includes(name)),
    ...unknown('repository', change.repositories, (name) => settings.get('backupRepository', name)),
    ...unknown('device pool', change.pools, (name) => settings.get('devicePool', name)),
  ];
}
