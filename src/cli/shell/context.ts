// Finds the hosts that a command talks to. A context file lists the API sockets of several hosts, so that commands work
// when one of them is down. After `holdfast login`, URLs take the place of the sockets.

import { existsSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { type Static, Type } from 'typebox';
import { closed, field, optional } from '../../schema/common.ts';
import { YamlFile } from '../../yaml/documents.ts';
import { resolvePath } from '../../yaml/paths.ts';
import { readBySchema } from '../../yaml/schema.ts';
import { readYamlText } from '../../yaml/text-file.ts';
import { configFolder, loadLogin } from '../access/login-file.ts';
import { localContext } from '../setup/local-host.ts';
import { FileError } from './failure.ts';
import { mistakesOf } from './input.ts';

export const ContextSchema = closed({
  sockets: field(
    Type.Array(Type.String({ description: 'the path of a socket' }), {
      minItems: 1,
      description: 'a list of socket paths',
    }),
    'API sockets. A command uses the first that answers.',
  ),
  demo: optional(
    Type.String({ description: 'a path' }),
    'Written by `holdfast demo`: the directory that `demo --stop` removes.',
  ),
});
export type Context = Static<typeof ContextSchema>;

const contextFileKind = { what: 'a context file', maxBytes: 2 ** 20 };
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
): Promise<Context & { readonly todo?: string }> {
  if (options.socket !== undefined) return { sockets: [resolve(options.socket)] };
  const named = options.context ?? env['HOLDFAST_CONTEXT'];
  if (named !== undefined && named !== '') return readContext(named);
  const login = options.ignoreLogin ? null : await loadLogin(env);
  if (login !== null) return { sockets: [...login.urls], todo: loginTodo };
  const usual = join(configFolder(env), 'context');
  return existsSync(usual) ? readContext(usual) : localContext(defaultSocket);
}

/** Reads a context file; relative paths in it start at the file's folder. Throws UsageError if it cannot be used. */
export async function readContext(file: string): Promise<Context> {
  try {
    const yaml = new YamlFile(await readYamlText(file, contextFileKind), file);
    const context = readBySchema(yaml.onlyDocument(), ContextSchema);
    yaml.assertValid();
    const sockets = context.sockets.map((socket) => resolvePath(dirname(file), socket));
    return { ...context, sockets };
  } catch (error) {
    throw new FileError(mistakesOf(error), contextTodo);
  }
}

const loginTodo =
  'These are the hosts of your login. Log in at another, or run `holdfast logout` to use a local socket.';

const contextTodo =
  'Name another file with --context or HOLDFAST_CONTEXT, or a socket with --socket.';
