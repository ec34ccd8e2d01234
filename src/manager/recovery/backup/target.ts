// Opens the repository that backups are to go to. An empty directory becomes a repository, unless the cluster has reason to
// take it for the mount point of a share that is not mounted.

import type { RepositoryAddress, RepositoryInfo } from '../../../model/backup/backup.ts';
import { HoldfastError, isError } from '../../../model/errors.ts';
import { advise, option } from '../../../model/facts/action.ts';
import type { BackupRepositories } from '../../../ports/backup-repositories.ts';
import { readSchedules } from '../../services/records/backup-schedules.ts';
import { readStatuses } from '../../services/records/backup-status.ts';
import type { RecordsContext } from '../../services/records/backup-values.ts';

type Opener = Pick<BackupRepositories, 'open'>;

const normal = (path: string): string => `${path}/`.replaceAll(/\/(\.?\/)+/g, '/');
const parentOf = (path: string): string => normal(path).replace(/[^/]+\/$/, '');
const isNested = (a: string, b: string): boolean => a.startsWith(b) || b.startsWith(a);
/** The entries of a top-level directory, such as /mnt, are usually different shares. */
const isBeside = (a: string, b: string): boolean =>
  parentOf(a) === parentOf(b) && parentOf(a).split('/').length > 3;

const isMissing = (error: unknown): boolean =>
  isError(error, 'repository-unusable') && error.details?.kind === 'no-repository';

/** `isNew`: the user has said that the repository is to be created. */
export async function openTarget(
  context: RecordsContext,
  repositories: Opener,
  at: RepositoryAddress,
  isNew = false,
): Promise<RepositoryInfo> {
  const expected = isNew || !at.path.startsWith('/') ? [] : expectedNear(context, at.path);
  if (expected.length === 0) return repositories.open(at, { create: true });
  try {
    return await repositories.open(at, { create: false });
  } catch (error) {
    if (!isMissing(error)) throw error;
  }
  for (const path of expected) {
    // Even `wrong-key` shows that the share is there.
    const isGone = await repositories
      .open({ path }, { create: false })
      .then(() => false, isMissing);
    if (!isGone) return repositories.open(at, { create: true });
  }
  const text = `There is no backup repository at ${expected[0]}, where this cluster had one, so its share may not be mounted`;
  throw new HoldfastError('repository-unusable', text, {
    hint: advise`Mount the share. If that repository is gone for good, create one in ${at.path} with ${option('newRepository', '--new-repository')}.`,
    details: { kind: 'repository-gone' },
  });
}

/** The known repository at this path, or else those that seem to be on the same share. */
function expectedNear(context: RecordsContext, path: string): string[] {
  const configured = [
    ...readSchedules(context).map(({ schedule }) => schedule.repository),
    ...[...context.settings.all('backupJob').values()].map(({ settings }) => settings.repository),
    ...[...context.settings.all('backupRepository').values()].map((named) => named.path),
  ];
  const used = [...readStatuses(context).values()].flatMap(({ repositories }) =>
    repositories.map(({ repository }) => repository),
  );
  const known = [...new Set([...configured, ...used])];
  if (known.some((one) => normal(one) === normal(path))) return [path];
  return known.filter(
    (one) =>
      isNested(normal(one), normal(path)) || (isBeside(one, path) && configured.includes(one)),
  );
}
