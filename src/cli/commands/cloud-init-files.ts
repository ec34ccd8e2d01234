// Reads SSH keys and user data from files, as editors of any system save them.

import { createReadStream } from 'node:fs';
import { parseDocument } from 'yaml';
import { formatSize } from '../../model/quantities.ts';
import { isPublicKey, maxUserDataBytes } from '../../model/vm/cloud-init.ts';
import { UsageError } from '../shell/failure.ts';
import { withHome } from '../shell/settings.ts';

/** Returns the text with Unix line ends. A file that is far too large is not read to its end. */
async function readText(what: string, file: string): Promise<string> {
  const parts: Buffer[] = [];
  let length = 0;
  try {
    for await (const part of file === '-' ? process.stdin : createReadStream(withHome(file))) {
      parts.push(part as Buffer);
      length += (part as Buffer).length;
      if (length > 4 * maxUserDataBytes)
        throw new Error(`it is over ${formatSize(maxUserDataBytes)}`);
    }
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why = code === 'ENOENT' ? 'there is no such file' : message;
    throw new UsageError(`The ${what} ${file} cannot be read: ${why}.`, 'Check the path.');
  }
  const bytes = Buffer.concat(parts);
  const encoding = { fffe: 'utf-16le', feff: 'utf-16be' }[bytes.toString('hex', 0, 2)] ?? 'utf-8';
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes).replace(/\r\n?/g, '\n');
  } catch {
    throw new UsageError(
      `The ${what} ${file} is not UTF-8 text.`,
      'Save it as UTF-8, uncompressed.',
    );
  }
}

/** Returns the keys in a public key file, or in a file like `authorized_keys`. */
export async function readSshKeys(file: string): Promise<string[]> {
  const text = await readText('key file', file);
  if (/PRIVATE KEY|^PuTTY-User-Key-File/m.test(text)) {
    throw new UsageError(`${file} is a private key.`, 'Name the public key, which ends in .pub.');
  }
  if (text.includes('BEGIN SSH2 PUBLIC KEY')) {
    const todo = 'Convert it: `ssh-keygen -i -f FILE > key.pub`.';
    throw new UsageError(`${file} is a public key in the SSH2 format, not that of OpenSSH.`, todo);
  }
  const todo = 'Name a file such as ~/.ssh/id_ed25519.pub. `ssh-keygen` creates one.';
  const keys = text.split('\n').flatMap((raw, index) => {
    const line = raw.replace(/[\t\u00a0]/g, ' ').trim();
    if (line === '' || line.startsWith('#')) return [];
    if (isPublicKey(line)) return [line];
    throw new UsageError(`${file}, line ${index + 1}: this is not an OpenSSH public key.`, todo);
  });
  if (keys.length === 0) throw new UsageError(`${file} holds no public key.`, todo);
  return keys;
}

/** cloud-init skips a configuration with a syntax error, and says so only in the guest's log. */
export async function readUserData(file: string): Promise<string> {
  const text = (await readText('user data', file)).replace(/^\s*\n/, '');
  if (!/^#cloud-config\s/.test(text)) return text;
  const [error] = parseDocument(text, { version: '1.1', uniqueKeys: false }).errors;
  if (error === undefined) return text;
  const why = (error.message.split('\n')[0] ?? '').replace(/:$/, '');
  throw new UsageError(`${file} is not valid YAML: ${why}.`, '');
}
