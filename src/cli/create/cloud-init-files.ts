// Reads SSH keys, user data and answer files from files, as editors of any system save them.

import { parseDocument } from 'yaml';
import { isPublicKey, maxUserDataBytes } from '../../model/vm/cloud-init.ts';
import { readText as readTextFile } from '../../yaml/text-file.ts';
import { UsageError } from '../shell/failure.ts';
import { throwMistakes } from '../shell/input.ts';
import { withHome } from '../shell/settings.ts';

/** UTF-16 with CRLF takes up to four times the bytes. The hosts check the exact limit. */
const maxBytes = 4 * maxUserDataBytes;

function readText(what: string, file: string): Promise<string> {
  return readTextFile(withHome(file), { what, maxBytes }).catch(throwMistakes);
}

/** Returns the keys in a public key file, or in a file like `authorized_keys`. */
export async function readSshKeys(file: string): Promise<string[]> {
  const text = await readText('a key file', file);
  if (/PRIVATE KEY|^PuTTY-User-Key-File/m.test(text)) {
    throw new UsageError(`${file} is a private key.`, 'Name the public key, which ends in .pub.');
  }
  if (text.includes('BEGIN SSH2 PUBLIC KEY')) {
    const hint = 'Convert it: `ssh-keygen -i -f FILE > key.pub`.';
    throw new UsageError(`${file} is a public key in the SSH2 format, not that of OpenSSH.`, hint);
  }
  const hint = 'Name a file such as ~/.ssh/id_ed25519.pub. `ssh-keygen` creates one.';
  const keys = text.split('\n').flatMap((raw, index) => {
    const line = raw.replace(/[\t\u00a0]/g, ' ').trim();
    if (line === '' || line.startsWith('#')) return [];
    if (isPublicKey(line)) return [line];
    throw new UsageError(`${file}, line ${index + 1}: this is not an OpenSSH public key.`, hint);
  });
  if (keys.length === 0) throw new UsageError(`${file} holds no public key.`, hint);
  return keys;
}

/** cloud-init skips a configuration with a syntax error, and says so only in the guest's log. */
export async function readUserData(file: string): Promise<string> {
  const text = (await readText('a file of user data', file)).replace(/^\s*\n/, '');
  if (!/^#cloud-config\s/.test(text)) return text;
  const [error] = parseDocument(text, { version: '1.1', uniqueKeys: false }).errors;
  if (error === undefined) return text;
  const why = (error.message.split('\n')[0] ?? '').replace(/:$/, '');
  throw new UsageError(`${file} is not valid YAML: ${why}.`, '');
}

/** Windows Setup stops at a syntax error, and says so only on the console. */
export async function readUnattend(file: string): Promise<string> {
  const text = await readText('an answer file', file);
  const { parseXml } = await import('../../import/xml.ts');
  try {
    parseXml(text);
  } catch (error) {
    throw new UsageError(`${file}: ${(error as Error).message}.`, '');
  }
  return text;
}
