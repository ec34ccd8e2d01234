// The context file, which lists the API sockets of hosts.

import { dirname } from 'node:path';
import { type Static, Type } from 'typebox';
import { closed, field, optional } from '../../schema/common.ts';
import { YamlFile } from '../../yaml/documents.ts';
import { resolvePath } from '../../yaml/paths.ts';
import { readBySchema } from '../../yaml/schema.ts';
import { readYamlText } from '../../yaml/text-file.ts';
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

/** Reads a context file; relative paths in it start at the file's folder. Throws UsageError if it cannot be used. */
export async function readContext(file: string): Promise<Context> {
  try {
    const yaml = new YamlFile(await readYamlText(file, contextFileKind), file);
    const context = readBySchema(yaml.onlyDocument(), ContextSchema);
    yaml.assertValid();
    const sockets = context.sockets.map((socket) => resolvePath(dirname(file), socket));
    return { ...context, sockets };
  } catch (error) {
    throw new FileError(mistakesOf(error), contextHint);
  }
}

const contextHint =
  'Name another file with --context or HOLDFAST_CONTEXT, or a socket with --socket.';
