// The stored login: the URLs of a cluster's hosts, the pinned certificate, and a token. Only its owner can read it.

import { randomUUID, X509Certificate } from 'node:crypto';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import { isRemote, registerRemote } from '../../api/client/remote/transport.ts';
import { FileError } from './failure.ts';
import type { Io } from './io.ts';

export interface Login {
  readonly urls: readonly string[];
  /** PEM; null: the system's trust store. */
  readonly ca: string | null;
  readonly token: string;
}

export function configFolder(env: Io['env']): string {
  return join(env['XDG_CONFIG_HOME'] || join(env['HOME'] ?? homedir(), '.config'), 'holdfast');
}

export function loginPath(env: Io['env']): string {
  return join(configFolder(env), 'login.json');
}

/** Registers the login's credentials with the client. Null if there is no login. */
export async function loadLogin(env: Io['env']): Promise<Login | null> {
  const path = loginPath(env);
  const text = await readFile(path, 'utf8').catch(() => null);
  if (text === null) return null;
  const login = parseLogin(text);
  if (login === null) {
    throw new FileError(
      [`${path} is damaged`],
      'Run `holdfast login` again, or `holdfast logout`.',
    );
  }
  const { learnRevocations } = await import('./revocations.ts');
  await learnRevocations(configFolder(env), login, 'command');
  for (const url of login.urls) registerRemote(url, login);
  return login;
}

/** The parser's errors are dropped, because they quote the file. */
function parseLogin(text: string): Login | null {
  try {
    const { urls, ca, token } = JSON.parse(text) as Login;
    const hasUrls = urls.length > 0 && urls.every((url) => isRemote(url) && URL.canParse(url));
    if (!hasUrls || !isTokenText(token)) return null;
    return { urls, token, ca: ca === null ? null : new X509Certificate(ca).toString() };
  } catch {
    return null;
  }
}

export function isTokenText(text: string): boolean {
  return /^holdfast-api-v\d+\.[\w.-]+$/.test(text);
}

export async function saveLogin(env: Io['env'], login: Login): Promise<void> {
  const path = loginPath(env);
  const draft = `${path}.${randomUUID()}`;
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  try {
    await writeFile(draft, `${JSON.stringify(login, null, 2)}\n`, { mode: 0o600, flag: 'wx' });
    await rename(draft, path);
  } finally {
    await rm(draft, { force: true });
  }
}
