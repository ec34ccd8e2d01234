// The demo's working folder. It holds all of the demo's files, so that they can be removed at once. As a safeguard,
// only a folder with the demo's marker file is ever removed.

import {
  copyFile,
  mkdir,
  mkdtemp,
  readdir,
  realpath,
  rm,
  rmdir,
  stat,
  writeFile,
} from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { stringify } from 'yaml';
import type { Context } from '../shell/context-file.ts';
import { UsageError } from '../shell/failure.ts';

const markFile = '.holdfast-demo';
const contextFile = 'context.yaml';
/** Limit for the folder's path: with what lies below it, it must fit into the path of a Unix socket of a guest. */
const maxFolderBytes = 45;

export async function makeFolder(dir: string | undefined): Promise<string> {
  const folder = dir === undefined ? await temporaryFolder() : await givenFolder(dir);
  await writeFile(
    join(folder, markFile),
    'This folder belongs to `holdfast demo`, which removes it.\n',
  );
  return folder;
}

async function temporaryFolder(): Promise<string> {
  const temporary = await realpath(tmpdir());
  const parent = Buffer.byteLength(temporary) > maxFolderBytes - 21 ? '/tmp' : temporary;
  return mkdtemp(join(parent, 'holdfast-demo-')); // mode 0700
}

async function givenFolder(dir: string): Promise<string> {
  const wanted = resolve(dir);
  await mkdir(wanted, { recursive: true, mode: 0o700 });
  const folder = await realpath(wanted);
  if (Buffer.byteLength(folder) > maxFolderBytes) {
    const limit = `the path must not exceed ${maxFolderBytes} bytes, because it will hold Unix sockets`;
    throw new UsageError(`Cannot use ${folder}: ${limit}.`, 'Choose a folder with a shorter path.');
  }
  if ((await readdir(folder)).length > 0) {
    throw new UsageError(`${folder} is not empty.`, 'Choose an empty directory, or omit --dir.');
  }
  return folder;
}

export async function writeContext(folder: string, sockets: readonly string[]): Promise<string> {
  const file = join(folder, contextFile);
  const context: Context = { sockets: [...sockets], demo: folder };
  await writeFile(file, stringify(context), { mode: 0o600 });
  return file;
}

export async function removeFolder(folder: string): Promise<void> {
  const marked = await stat(join(folder, markFile)).catch(() => null);
  if (marked === null) {
    throw new UsageError(`${folder} is not a demo directory, so it was not removed.`);
  }
  const all = { recursive: true, force: true, maxRetries: 5, retryDelay: 100 };
  const names = await readdir(folder);
  for (const name of names) await rm(join(folder, name), all);
  await rmdir(folder).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EBUSY') throw error; // something is mounted there
  });
}

/** Copies the logs, which tell why a demo failed, to a folder that stays; null if there are none. */
export async function saveLogs(folder: string): Promise<string | null> {
  const names = await readdir(folder, { recursive: true }).catch(() => []);
  const logs = names.filter((name) => name.endsWith('.log'));
  if (logs.length === 0) return null;
  const target = await mkdtemp(join(tmpdir(), 'holdfast-demo-logs-'));
  for (const name of logs) {
    await copyFile(join(folder, name), join(target, name.replaceAll('/', '_'))).catch(
      () => undefined,
    );
  }
  return target;
}
