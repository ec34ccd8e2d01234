// Module hooks that strip the types from `.ts` files, as Node 24 does by itself. Imports stay native bindings, so the
// code runs as fast as the compiled program. The results are cached, because tests load the same files in many processes.

import { hash } from 'node:crypto';
import { mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { threadId } from 'node:worker_threads';

const options = { sourcemap: true, tsconfig: false, typescript: { onlyRemoveTypeImports: true } };
/** `npm ci` empties it, so it never outlasts the compiler. */
const cache = fileURLToPath(new URL('../../node_modules/.cache/typescript', import.meta.url));

/** @param {string} path @param {string} text */
async function compile(path, text) {
  const { transformSync } = await import('rolldown/utils');
  const { code, map, errors } = transformSync(path, text, options);
  if (errors[0] !== undefined) throw new SyntaxError(errors[0].message);
  const inline = Buffer.from(JSON.stringify({ ...map, sourcesContent: [] })).toString('base64');
  return `${code}\n//# sourceMappingURL=data:application/json;base64,${inline}`;
}

/** @param {string} path */
async function compiled(path) {
  const text = readFileSync(path, 'utf8');
  const entry = `${cache}/${hash('sha1', `${path}\0${text}`)}.js`;
  try {
    return readFileSync(entry, 'utf8');
  } catch {
    const source = await compile(path, text);
    const draft = `${entry}.${process.pid}-${threadId}`;
    try {
      mkdirSync(cache, { recursive: true });
      writeFileSync(draft, source);
      renameSync(draft, entry);
    } catch {
      // A test may run as another user, or with a limit on its files.
    }
    return source;
  }
}

/** @type {import('node:module').LoadHook} */
export async function load(url, context, nextLoad) {
  if (!/^file:[^?]*\.ts(\?|$)/.test(url)) return nextLoad(url, context);
  return { format: 'module', source: await compiled(fileURLToPath(url)), shortCircuit: true };
}
