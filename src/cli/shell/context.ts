// Finds the hosts that a command talks to. A context file lists the API sockets of several hosts, so that commands work
// when one of them is down. After `holdfast login`, URLs take the place of the sockets.

import { existsSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import type { Context } from './context-file.ts';
import { localContext } from './local-host.ts';
import { configFolder, loadLogin } from './login-file.ts';

export const defaultSocket = '/run/holdfast/api.sock';

export interface ContextOptions {
  readonly context?: string | undefined;
  readonly socket?: string | undefined;
  /** For a command that examines this machine. */
  readonly ignoreLogin?: boolean;
}

export async function findContext(
  options: ContextOptions,
  env: Readonly<Record<string, string | undefined>>,
): Promise<Context & { readonly hint?: string }> {
  if (options.socket !== undefined) return { sockets: [resolve(options.socket)] };
  const named = options.context ?? env['HOLDFAST_CONTEXT'];
  if (named !== undefined && named !== '') return contextIn(named);
  const login = options.ignoreLogin ? null : await loadLogin(env);
  if (login !== null) return { sockets: [...login.urls], hint: loginHint };
  const defaultFile = join(configFolder(env), 'context');
  return existsSync(defaultFile) ? contextIn(defaultFile) : localContext(defaultSocket);
}

/** A file as Holdfast writes it is read without the YAML and schema libraries, which would double a command's time. */
async function contextIn(file: string): Promise<Context> {
  try {
    const found = statSync(file);
    const text = found.isFile() && found.size < 2 ** 16 ? readFileSync(file, 'utf8') : '';
    const [, list] = /^sockets:\n((?: {2}- \/[\w./-]+\n)+)$/.exec(text) ?? [];
    const sockets = list?.match(/\/.+/g)?.map((socket) => resolve(socket));
    if (sockets !== undefined) return { sockets };
  } catch {
    // The full reader says what is wrong.
  }
  return (await import('./context-file.ts')).readContext(file);
}

const loginHint =
  'These are the hosts of your login. Log in at another, or run `holdfast logout` to use a local socket.';
