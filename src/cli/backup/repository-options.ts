// The options that choose a repository: its name, or the paths of its directory and its key on the hosts.

import { existsSync } from 'node:fs';
import { isAbsolute, resolve } from 'node:path';
import { type Command, Option } from '@commander-js/extra-typings';
import { labelRule } from '../../model/names.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';

export const repositoryHelp =
  'name of the repository, or its directory on the hosts (default: the only named one)';

export const keyFileOption = () =>
  new Option('--key-file <file>', 'the key of an encrypted directory: a file on the hosts');

/** Adds a command that works on the backups of one repository. */
export function repositoryCommand(group: Command, name: string) {
  return group
    .command(name)
    .option('--from <repository>', repositoryHelp)
    .addOption(keyFileOption());
}

/** A relative path means something only if the daemon runs on this machine. */
export function hostPath(path: string, isRemote: boolean): string {
  if (path !== '' && (isAbsolute(path) || !isRemote)) return resolve(path);
  throw new UsageError(`Expected an absolute path on the hosts, not "${path}".`);
}

/** The keys of a request. */
export async function repositoryKeys(
  session: Session,
  text: string | undefined,
  keyFile: string | undefined,
  option: '--from' | '--to' = '--from',
): Promise<{ readonly repository: string; readonly keyFile?: string }> {
  if (text === undefined) {
    if (keyFile !== undefined) throw new UsageError(`--key-file needs a directory in ${option}.`);
    return { repository: await onlyRepository(session, option) };
  }
  if (text.includes('://')) {
    throw new UsageError(
      'Expected the name of a repository or a directory, not a URL.',
      'Give the bucket a name with `holdfast backup repository add`.',
    );
  }
  const isRemote = await session.isRemote();
  const isName = labelRule.allows(text) && (isRemote || (await meansName(session, text)));
  const repository = isName ? text : hostPath(text, isRemote);
  return keyFile === undefined
    ? { repository }
    : { repository, keyFile: hostPath(keyFile, isRemote) };
}

/** The name that `option` stands for when it is left out. */
export async function onlyRepository(session: Session, option: '--from' | '--to'): Promise<string> {
  const names = (await session.call('GET /v1/backup-repositories')).map(({ name }) => name);
  const [only, other] = names;
  if (other !== undefined)
    throw new UsageError(`There are several repositories, so give ${option}: ${names.join(', ')}.`);
  if (only !== undefined) return only;
  throw new UsageError(
    `There is no named repository, so give a directory with ${option}.`,
    'Or add one with `holdfast backup repository add`.',
  );
}

/** A word may also be a relative path. Where names are in use, a mistyped one must not become a new directory. */
async function meansName(session: Session, word: string): Promise<boolean> {
  const named = await session.call('GET /v1/backup-repositories');
  return named.some(({ name }) => name === word) || (named.length > 0 && !existsSync(word));
}
