// Copies a disk of a VM that is off, or of a snapshot, into an image file. The file appears under its name only when it is complete.

import { link, lstat, mkdtemp, open, rename, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { type ApiClient, ApiError } from '../../api/client/client.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { progressBar } from './progress.ts';
import { convert, type ImageFormat, nbdImage, type Outcome } from './qemu-img.ts';

export interface ExportRequest {
  readonly vm: string;
  readonly disk: string;
  readonly snapshot?: string | undefined;
  /** Absolute. */
  readonly file: string;
  readonly format: ImageFormat;
  readonly overwrite: boolean;
}

/** Resolves with the size of the disk. */
export async function exportDisk(
  session: Session,
  client: ApiClient,
  request: ExportRequest,
  signal: AbortSignal,
): Promise<number> {
  const { file, overwrite } = request;
  await assertWritable(request);
  const partial = await createPartial(file);
  const socketDir = await mkdtemp(join(tmpdir(), 'holdfast-export-'));
  try {
    const places = { socket: join(socketDir, 'disk.sock'), target: partial };
    const sizeBytes = await copyOut(session, client, { ...request, ...places }, signal);
    // Unlike a rename, a link fails if the name was taken meanwhile. Some file systems have no links.
    const linked = (): Promise<void> =>
      link(partial, file).catch(() => assertWritable(request).then(() => rename(partial, file)));
    await (overwrite ? rename(partial, file) : linked());
    const folder = await open(dirname(file));
    try {
      await folder.sync();
    } finally {
      await folder.close();
    }
    return sizeBytes;
  } finally {
    await rm(dirname(partial), { recursive: true, force: true });
    await rm(socketDir, { recursive: true, force: true });
  }
}

async function assertWritable({ file, overwrite }: ExportRequest): Promise<void> {
  const there = await lstat(file).catch(() => null);
  if (there === null || (overwrite && there.isFile())) return;
  if (!there.isFile()) throw new UsageError(`${file} is not a regular file.`, 'Name a new file.');
  throw new UsageError(`${file} exists.`, 'Name another file, or replace it with --force.');
}

/** Creates an empty file in a hidden folder beside `file`. It has the final name, because a VMDK records its own. A disk
 * holds secrets, so only its owner may read the copy. */
async function createPartial(file: string): Promise<string> {
  try {
    const partial = join(await mkdtemp(join(dirname(file), '.holdfast-partial-')), basename(file));
    await (await open(partial, 'wx', 0o600)).close();
    return partial;
  } catch (error) {
    const { code = 'error' } = error as NodeJS.ErrnoException;
    const why = { ENOENT: 'there is no such folder', EACCES: 'permission denied' }[code] ?? code;
    throw new UsageError(`${file} cannot be written: ${why}.`, 'Name a file in another folder.');
  }
}

async function copyOut(
  session: Session,
  client: ApiClient,
  request: ExportRequest & { readonly socket: string; readonly target: string },
  signal: AbortSignal,
): Promise<number> {
  const { vm, disk, snapshot, file, format, socket, target } = request;
  const over = new AbortController();
  const stop = (): void => over.abort();
  signal.addEventListener('abort', stop, { once: true });
  let copied: Promise<Outcome> | undefined;
  let sizeBytes = 0;
  const ended = await client.serveDisk(
    { vm, disk },
    { socket, readOnly: true, ...(snapshot === undefined ? {} : { snapshot }) },
    {
      signal: over.signal,
      onServing(reply) {
        sizeBytes = reply.sizeBytes;
        const bar = progressBar(session, `exporting ${reply.vm}/${disk}`);
        const args = ['-t', 'writeback', '-O', format, nbdImage(socket, disk), target];
        copied = convert(args, bar.update, over.signal).finally(bar.end);
        void copied.then(stop, stop);
      },
    },
  );
  stop();
  const { status, stderr } = (await copied) ?? { status: null, stderr: '' };
  signal.throwIfAborted();
  // If the lock was lost, somebody may have written to the disk during the copy.
  if (ended?.code === 'already-running') {
    const message = ended.message.replace('is served', 'is exported');
    throw new ApiError({
      ...ended,
      message,
      todo: `Stop it first: \`holdfast vm stop ${vm}\`. Or export a snapshot, with --snapshot.`,
    });
  }
  if (ended !== null) throw new ApiError(ended);
  if (status === 0) return sizeBytes;
  const isFull = stderr.includes('No space left');
  throw new ApiError({
    code: isFull ? 'disk-full' : 'disk-error',
    message: `Exporting ${vm}/${disk} to ${file} failed: ${stderr || 'qemu-img was killed'}.`,
    todo: isFull ? 'Free space there, and retry.' : `See \`holdfast object show ${vm}/${disk}\`.`,
  });
}
