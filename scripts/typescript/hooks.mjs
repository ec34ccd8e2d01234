// Module hooks that strip the types from `.ts` files, as Node 24 does by itself. Imports stay native bindings, so the
// code runs as fast as the compiled program.

import { readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

const options = { sourcemap: true, tsconfig: false, typescript: { onlyRemoveTypeImports: true } };
/** @type {Promise<typeof import('rolldown/utils')> | undefined} */
let compiler;

/** @type {import('node:module').LoadHook} */
export async function load(url, context, nextLoad) {
  if (!/^file:[^?]*\.ts(\?|$)/.test(url)) return nextLoad(url, context);
  compiler ??= import('rolldown/utils');
  const { transformSync } = await compiler;
  const path = fileURLToPath(url);
  const { code, map, errors } = transformSync(path, readFileSync(path, 'utf8'), options);
  if (errors[0] !== undefined) throw new SyntaxError(errors[0].message);
  const inline = Buffer.from(JSON.stringify({ ...map, sourcesContent: [] })).toString('base64');
  const source = `${code}\n//# sourceMappingURL=data:application/json;base64,${inline}`;
  return { format: 'module', source, shortCircuit: true };
}
