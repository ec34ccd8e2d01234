// The options that name a repository and its key. Both are paths on the hosts.

import { isAbsolute, resolve } from 'node:path';
import { Option } from '@commander-js/extra-typings';
import { UsageError } from '../shell/failure.ts';

export const keyFileOption = () =>
  new Option('--key-file <file>', 'the key of an encrypted repository: a file on the hosts');

/** The keys of a request. A relative path means something only if the daemon runs on this machine. */
export function repositoryOf(
  directory: string,
  keyFile: string | undefined,
  isRemote: boolean,
): { readonly repository: string; readonly keyFile?: string } {
  function absolute(path: string): string {
    if (path !== '' && (isAbsolute(path) || !isRemote)) return resolve(path);
    throw new UsageError(`Expected an absolute path on the hosts, not "${path}".`);
  }
  const repository = absolute(directory);
  return keyFile === undefined ? { repository } : { repository, keyFile: absolute(keyFile) };
}
