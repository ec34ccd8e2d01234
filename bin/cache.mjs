// The cache for what an installation does not ship and builds on first use. It is plain JavaScript, because the program
// itself may be such a thing.
//
// An entry is a directory named after the hash of its sources, and never changes. It is built as a draft under a name
// of its own, flushed and renamed. So an entry that exists is complete, and concurrent builds need no lock: the first
// rename wins.

import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, statSync } from 'node:fs';
import { mkdir, mkdtemp, readdir, rename, rm, stat } from 'node:fs/promises';
import { homedir } from 'node:os';
import { delimiter, dirname, isAbsolute, join } from 'node:path';
import { createInterface } from 'node:readline';

const draftPrefix = '.draft-';
/** No build takes this long, so an older draft was left by a power failure. */
const staleDraftMs = 24 * 3_600_000;
const chooseAnother = 'Set XDG_CACHE_HOME to a directory of your own that has free space.';

export class CacheError extends Error {
  constructor(message, hint, output = '') {
    super(message);
    this.hint = hint;
    this.output = output;
  }
}

/** Root's is not in its home, so that a shell, `sudo` and a service all find the same one. */
export function cacheDirectory() {
  const chosen = process.env.XDG_CACHE_HOME ?? '';
  // `sudo -E` keeps the variable of the calling user.
  if (isAbsolute(chosen) && !isForeign(chosen)) return join(chosen, 'holdfast');
  return join(process.getuid() === 0 ? '/var/cache' : join(homedir(), '.cache'), 'holdfast');
}

/** Whether the path, or the directory that it would be created in, belongs to another user than this one or root. */
function isForeign(path) {
  if (!existsSync(path)) return isForeign(dirname(path));
  return ![0, process.getuid()].includes(statSync(path).uid);
}

export function filesIn(root, folder, { recursive = false } = {}) {
  if (!existsSync(join(root, folder))) return [];
  return readdirSync(join(root, folder), { withFileTypes: true }).flatMap((entry) => {
    const path = join(folder, entry.name);
    if (!entry.isDirectory()) return [path];
    return recursive ? filesIn(root, path, { recursive }) : [];
  });
}

export function entryOf({ name, root, sources, script }) {
  const cache = cacheDirectory();
  if (isForeign(cache)) {
    throw new CacheError(`The cache ${cache} belongs to another user.`, chooseAnother);
  }
  const hash = createHash('sha256').update(`${process.arch}\0${script}\0`);
  for (const file of sources.toSorted()) {
    const content = readFileSync(join(root, file));
    hash.update(`${file}\0${content.length}\0`).update(content);
  }
  return join(cache, `${name}-${hash.digest('hex').slice(0, 16)}`);
}

export async function buildEntry(recipe, entry, onOutput = () => {}) {
  const cache = dirname(entry);
  let draft;
  try {
    await mkdir(cache, { recursive: true, mode: 0o755 });
    draft = await mkdtemp(join(cache, draftPrefix));
  } catch (error) {
    throw new CacheError(`Cannot write to the cache ${cache}: ${error.message}`, chooseAnother);
  }
  try {
    await removeStaleDrafts(cache);
    await runScript(recipe, draft, onOutput);
    await rename(draft, entry).catch((error) => {
      if (!existsSync(entry)) throw error;
    });
  } finally {
    await remove(draft);
  }
}

const remove = (path) => rm(path, { recursive: true, force: true }).catch(() => {});

async function removeStaleDrafts(cache) {
  for (const name of await readdir(cache)) {
    if (!name.startsWith(draftPrefix)) continue;
    const found = await stat(join(cache, name)).catch(() => null);
    if (found !== null && Date.now() - found.mtimeMs > staleDraftMs)
      await remove(join(cache, name));
  }
}

async function runScript({ what, root, script }, draft, onOutput) {
  // Copies from a read-only installation are read-only too, and could not be removed.
  const publish = 'chmod -R u+w,go=rX "$out"; find "$out" -exec sync {} +';
  const PATH = [process.env.PATH ?? '/usr/bin:/bin', dirname(process.execPath)].join(delimiter);
  const builder = spawn('/bin/sh', ['-ec', `exec 2>&1\n${script}\n${publish}`], {
    cwd: root,
    env: { ...process.env, PATH, LC_ALL: 'C', out: draft, node: process.execPath },
    detached: true,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  await once(builder, 'spawn');
  // However this process ends, its pipe closes. The watcher then ends the build and removes the draft.
  const cleanUp = 'read -r _ || { kill -KILL "-$1"; sleep 1; rm -rf "$2"; }';
  const watcher = spawn('/bin/sh', ['-c', cleanUp, 'holdfast-build', `${builder.pid}`, draft], {
    detached: true,
    stdio: ['pipe', 'ignore', 'ignore'],
  });
  watcher.on('error', () => {});
  watcher.stdin?.on('error', () => {});
  const lines = [];
  createInterface(builder.stdout).on('line', (line) => {
    lines.push(line);
    onOutput(line);
  });
  const [status, signal] = await once(builder, 'close');
  watcher.stdin?.end('done\n');
  if (status === 0) return;
  const output = lines.join('\n');
  const why = lines.findLast((line) => line.trim() !== '') ?? `it ended with ${signal ?? status}`;
  const isFull = /No space left on device|quota exceeded/i.test(output);
  throw new CacheError(`Cannot build ${what}: ${why}`, isFull ? chooseAnother : '', output);
}
