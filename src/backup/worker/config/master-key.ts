// From a user's key to the master key of a repository. The master key never changes, so a new key rewrites no data.

import { randomBytes, scryptSync } from 'node:crypto';
import { readFileSync, statSync } from 'node:fs';
import type { RepositoryAccess } from '../../../model/backup/backup.ts';
import { keyBytes } from '../../../model/backup/named-repository.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { advise, option } from '../../../model/facts/action.ts';
import { decrypted, deriveKeys, encrypted } from '../codec.ts';
import { errnoOf } from '../files.ts';
import type { Config, Encryption, KeySlot } from './config.ts';

const newSalt = (): string => randomBytes(16).toString('hex');

function stretched(secret: Buffer, salt: string): Buffer {
  const cost = { N: 2 ** 15, r: 8, p: 1, maxmem: 2 ** 26 };
  return scryptSync(secret, Buffer.from(salt, 'hex'), 32, cost);
}

export function newEncryption(at: RepositoryAccess): Encryption | null {
  const salt = newSalt();
  return hasKey(at) ? { salt, keyCheck: deriveKeys(stretched(readKey(at), salt)).check } : null;
}

/** It leaves out the first salt, without which the first key no longer gives the master key. */
export function withKeys(master: Buffer, keys: readonly string[]): Encryption {
  const slots = keys.map((key): KeySlot => {
    const salt = newSalt();
    return {
      salt,
      masterKey: encrypted(stretched(readKey({ key }), salt), master).toString('hex'),
    };
  });
  return { slots, keyCheck: deriveKeys(master).check };
}

function unlocked(secret: Buffer, encryption: Encryption): Buffer | null {
  if (encryption.slots === undefined) return stretched(secret, encryption.salt);
  for (const { salt, masterKey } of encryption.slots) {
    const master = decrypted(stretched(secret, salt), Buffer.from(masterKey, 'hex'));
    if (master !== null) return master;
  }
  return null;
}

const hasKey = ({ key, keyFile }: RepositoryAccess): boolean => (key ?? keyFile) !== undefined;

export function masterKeyOf(at: RepositoryAccess, { encryption }: Config): Buffer | null {
  const { path, keyFile = 'The given key' } = at;
  if (encryption === null && !hasKey(at)) return null;
  if (encryption === null) {
    const hint = advise`Leave out ${option('keyFile', '--key-file')}, or use a new location for encrypted backups.`;
    throw new HoldfastError('wrong-key', `The repository ${path} is not encrypted`, { hint });
  }
  if (!hasKey(at)) {
    const hint = advise`Give its key with ${option('keyFile', '--key-file')}.`;
    throw new HoldfastError('wrong-key', `The repository ${path} is encrypted`, { hint });
  }
  const master = unlocked(readKey(at), encryption);
  if (master !== null && deriveKeys(master).check === encryption.keyCheck) return master;
  throw new HoldfastError('wrong-key', `${keyFile} is not the key of the repository ${path}`);
}

function readKeyFile(keyFile: string): Buffer {
  try {
    const status = statSync(keyFile);
    return status.isFile() && status.size <= keyBytes.max ? readFileSync(keyFile) : Buffer.alloc(0);
  } catch (error) {
    const text = `The key file ${keyFile} cannot be read (${errnoOf(error)})`;
    throw new HoldfastError('wrong-key', text, { hint: 'It must exist on the hosts.' });
  }
}

/** A final newline is not part of the key, so that a key survives being typed in again. */
function readKey({ key: base64 = '', keyFile }: Pick<RepositoryAccess, 'key' | 'keyFile'>): Buffer {
  const content = keyFile === undefined ? Buffer.from(base64, 'base64') : readKeyFile(keyFile);
  const key = content.at(-1) === 0x0a ? content.subarray(0, -1) : content;
  if (key.length >= keyBytes.min) return key;
  const subject = keyFile === undefined ? 'The key' : `The key file ${keyFile}`;
  const text = `${subject} must be a file of ${keyBytes.min} to ${keyBytes.max} bytes`;
  throw new HoldfastError('wrong-key', text, {
    hint: 'Create a key with `head -c 32 /dev/urandom | base64`.',
  });
}
