// Finds the hosts that a command talks to. A context file lists the API sockets of several hosts, so that commands work
// when one of them is down.

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { type Static, Type } from 'typebox';
import { parse } from 'yaml';
import { closed, field, optional } from '../../api/schema/common.ts';
import { compileCheck, problemsText } from '../../api/schema/problems.ts';
import { localContext } from '../setup/local-host.ts';
import { UsageError } from './failure.ts';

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

const checkContext = compileCheck(ContextSchema);
export const defaultSocket = '/run/holdfast/api.sock';

export interface ContextOptions {
  readonly context?: string | undefined;
  readonly socket?: string | undefined;
}

export async function findContext(
  options: ContextOptions,
  env: Readonly<Record<string, string | undefined>>,
): Promise<Context & { readonly todo?: string }> {
  if (options.socket !== undefined) return { sockets: [resolve(options.socket)] };
  const named = options.context ?? env['HOLDFAST_CONTEXT'];
  if (named !== undefined && named !== '') return readContext(named);
  const usual = join(
    env['XDG_CONFIG_HOME'] || join(env['HOME'] ?? homedir(), '.config'),
    'holdfast',
    'context',
  );
  return existsSync(usual) ? readContext(usual) : localContext(defaultSocket);
}

/** Reads a context file; relative paths in it start at the file's folder. Throws UsageError if it cannot be used. */
export async function readContext(file: string): Promise<Context> {
  let value: unknown;
  try {
    value = parse(await readFile(file, 'utf8'));
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    throw new UsageError(`The context file ${file} cannot be read: ${text}`, contextTodo);
  }
  const problems = checkContext(value);
  if (problems.length > 0) {
    throw new UsageError(`The context file ${file}: ${problemsText(problems)}.`, contextTodo);
  }
  const context = value as Context;
  const folder = dirname(resolve(file));
  return { ...context, sockets: context.sockets.map((socket) => resolve(folder, socket)) };
}

const contextTodo =
  'Name another file with --context or HOLDFAST_CONTEXT, or a socket with --socket.';
