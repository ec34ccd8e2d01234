// Expands an image that is compressed with gzip, lzop, xz or zstd. `qemu-img` needs to seek, so the result is a file.

import { createReadStream } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { installHint } from '../../model/debian-packages.ts';
import { UsageError } from '../../model/text/usage-error.ts';
import { archiveOf } from '../../model/vm/image-signature.ts';
import { spawnParser } from './confinement.ts';
import { type Image, readHead } from './inspect.ts';
import { type SizeLimit, writeSparse } from './sparse-file.ts';

/** By program. A header may ask for any amount of memory; zstd has a limit by default. */
const programs: Readonly<Record<string, readonly string[]>> = {
  gzip: ['-dc'],
  lzop: ['-dc'],
  xz: ['-dc', '--memlimit-decompress=512MiB'],
  zstd: ['-dcf'],
};
const extension = /(?<=[^.])\.(gz|lzo|xz|zstd?)$/i;

interface Unpacking extends SizeLimit {
  /** Returns a folder that the caller removes. */
  readonly folder: () => Promise<string>;
  readonly signal?: AbortSignal;
  /** The user says that it is a raw disk, whose guest may have written any header. */
  readonly isRaw?: boolean;
}

/** Examines the file, or what it expands to. Errors call it `name`. */
export async function inspectUnpacked<Found extends Image>(
  file: string,
  options: Unpacking,
  inspect: (path: string) => Promise<Found>,
): Promise<Found> {
  const packed = resolve(file);
  let path = packed;
  try {
    const program = archiveOf(await readHead(packed)) ?? '';
    if (program in programs && (options.isRaw !== true || extension.test(packed))) {
      const folder = await mkdtemp(join(await options.folder(), 'unpacked-'));
      path = join(folder, basename(packed).replace(extension, ''));
      const limit = { ...options, name: `The content of ${options.name}` };
      await writeSparse(path, expanded(program, packed, options), limit);
    }
    return { ...(await inspect(path)), ...(path !== options.name && { name: options.name }) };
  } catch (error) {
    if (error instanceof UsageError) error.message = error.message.split(path).join(options.name);
    throw error;
  }
}

type Reading = Pick<Unpacking, 'name' | 'signal'>;

/** Streams the file, or what it expands to. */
export async function* contentOf(path: string, reading: Reading): AsyncGenerator<Buffer> {
  const program = archiveOf(await readHead(path)) ?? '';
  yield* program in programs
    ? expanded(program, path, reading)
    : createReadStream(path, { highWaterMark: 2 ** 20 });
}

async function* expanded(program: string, path: string, { name, signal }: Reading) {
  const args = [...(programs[program] ?? []), path];
  const child = spawnParser(program, args, true);
  const outcome = { stderr: '', isMissing: false };
  child.stderr.on('data', (text: Buffer) => (outcome.stderr ||= text.toString().trim()));
  child.on('error', ({ code }: NodeJS.ErrnoException) => (outcome.isMissing = code === 'ENOENT'));
  const ended = new Promise((done) => child.once('close', done));
  try {
    for await (const chunk of child.stdout as AsyncIterable<Buffer>) {
      signal?.throwIfAborted();
      yield chunk;
    }
    if ((await ended) === 0) return;
    signal?.throwIfAborted();
    if (outcome.isMissing || (await ended) === 127)
      throw new UsageError(`${program} is not installed.`, installHint([program]));
    const why = outcome.stderr.split(': ').at(-1) ?? '';
    throw new UsageError(`${name} cannot be unpacked: ${why}.`, 'Download or copy it again.');
  } finally {
    child.kill('SIGKILL');
    await ended;
  }
}
