// Reads a repository's key and S3 credentials. They are never arguments, which other users of the machine could see.

import { createReadStream } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import type { S3Settings } from '../../../model/backup/backup.ts';
import { keyBytes } from '../../../model/backup/named-repository.ts';
import { UsageError } from '../../shell/failure.ts';
import { readInput } from '../../shell/input.ts';
import type { Io } from '../../shell/io.ts';

type Credentials = Pick<S3Settings, 'accessKeyId' | 'secretAccessKey' | 'sessionToken'>;

/** Returns the content in base64, because a key may be binary. */
export async function readKeyFile(file: string): Promise<string> {
  const { min, max } = keyBytes;
  const content = await buffer(createReadStream(file, { end: max })).catch(
    (error: NodeJS.ErrnoException) => {
      throw new UsageError(`The key file ${file} cannot be read (${error.code}).`, '');
    },
  );
  if (content.length >= min && content.length <= max) return content.toString('base64');
  throw new UsageError(
    `The key file ${file} must have ${min} to ${max} bytes.`,
    'Create a key with `head -c 32 /dev/urandom | base64`.',
  );
}

/** Without a file, they come from the environment. */
export async function readCredentials({ env }: Io, file: string | undefined): Promise<Credentials> {
  const values =
    file === undefined
      ? env
      : variablesIn(await readInput('A credentials file', file), env['AWS_PROFILE']);
  const { AWS_ACCESS_KEY_ID: accessKeyId, AWS_SECRET_ACCESS_KEY: secretAccessKey } = values;
  const { AWS_SESSION_TOKEN: sessionToken } = values;
  if (accessKeyId && secretAccessKey)
    return { accessKeyId, secretAccessKey, ...(sessionToken && { sessionToken }) };
  throw new UsageError(
    `${file ?? 'The environment'} lacks AWS_ACCESS_KEY_ID or AWS_SECRET_ACCESS_KEY.`,
    file === undefined
      ? 'Set both, or give --credentials-file.'
      : 'Give each as a line NAME=VALUE. Of several profiles, AWS_PROFILE chooses one.',
  );
}

/** Of an environment file, or of one profile in the format of `~/.aws/credentials`. */
function variablesIn(text: string, profile: string | undefined): Record<string, string> {
  const sections = text.split(/^[ \t]*\[/m).slice(1);
  const isOnly = sections.length === 0 || (sections.length === 1 && !profile);
  const chosen = isOnly
    ? text
    : (sections.find((one) => one.startsWith(`${profile || 'default'}]`)) ?? '');
  const lines = chosen.matchAll(/^[ \t]*(?:export +)?(\w+)[ \t]*=[ \t]*(["']?)(.*?)\2[ \t]*$/gm);
  return Object.fromEntries(
    [...lines].map(([, name = '', , value = '']) => [name.toUpperCase(), value]),
  );
}
