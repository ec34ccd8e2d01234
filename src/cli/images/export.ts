// Copies a disk of a VM that is off, or of a snapshot, into an image file.

import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { type ApiClient, ApiError } from '../../api/client/client.ts';
import type { Losses } from '../../model/backup/losses.ts';
import { asHoldfastError, type HoldfastError } from '../../model/errors.ts';
import { makeTemporaryFolder } from '../../platform/disk/temporary-folder.ts';
import { connectNbd } from '../../platform/net/nbd-socket.ts';
import { nbdFailure } from '../../ports/nbd/client.ts';
import { UnreadableRanges } from '../../ports/nbd/unreadable-ranges.ts';
import { baseAllocation, nbdError } from '../../ports/nbd/wire.ts';
import { copySparsely } from '../../storage/export/nbd/sparse-copy.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { type ImageFile, writeImageFile } from './image-file.ts';
import { progressBar } from './progress.ts';
import { withServedImage } from './served-image.ts';

export interface ExportRequest extends ImageFile {
  readonly vm: string;
  readonly disk: string;
  readonly snapshot?: string | undefined;
  readonly skipUnreadable: boolean;
}

/** The file beside an image that lists what the image lacks. */
export const lacksFileOf = (image: string): string => `${image}.lacks.json`;

export async function exportDisk(
  session: Session,
  client: ApiClient,
  request: ExportRequest,
  signal: AbortSignal,
): Promise<{ sizeBytes: number; lacks: Losses | null }> {
  const unreadable = new UnreadableRanges(request.vm, request.skipUnreadable);
  const list = lacksFileOf(request.file);
  await using socketDir = await makeTemporaryFolder('holdfast-export-');
  const socket = join(socketDir.path, 'disk.sock');
  const result = await writeImageFile(request, async (target) => {
    const sizeBytes = await copyOut(
      session,
      client,
      { ...request, socket, target, unreadable },
      signal,
    );
    const { lacks } = unreadable;
    // The list comes first, so that an incomplete image never exists without it.
    if (lacks !== null)
      await writeImageFile({ ...request, file: list, overwrite: true }, (partial) =>
        writeFile(partial, `${JSON.stringify(lacks, null, 2)}\n`, { flush: true }),
      );
    return { sizeBytes, lacks };
  });
  if (result.lacks === null) await rm(list).catch(() => undefined); // that of a replaced image
  return result;
}

type Copy = ExportRequest & {
  readonly socket: string;
  readonly target: string;
  readonly unreadable: UnreadableRanges;
};

/** `qemu-img convert` would ask twice about each 2 GiB of a hole. The signal closes the connections. */
async function copyServed(
  { socket, disk, target, format, unreadable }: Copy,
  onProgress: (part: number) => void,
  signal: AbortSignal,
): Promise<void> {
  const options = {
    exportName: disk,
    context: baseAllocation.name,
    errorOf: failureOf('the disk'),
  };
  const source = await connectNbd(socket, options, signal);
  await withServedImage(target, format, source.sizeBytes, async (path) => {
    const image = await connectNbd(
      path,
      { exportName: '', errorOf: failureOf('the image') },
      signal,
    );
    await copySparsely(source, image, (doneBytes) => onProgress(doneBytes / source.sizeBytes), {
      disk,
      ranges: unreadable,
    });
    await image.flush();
    image.close();
  });
}

const failureOf = (subject: string) => (what: string, errno: number | null) => {
  const text = `${subject} ${errno === nbdError.eio ? 'has an I/O error' : what}`;
  return nbdFailure(text, errno);
};

async function copyOut(
  session: Session,
  client: ApiClient,
  request: Copy,
  signal: AbortSignal,
): Promise<number> {
  const { vm, disk, snapshot, file, socket } = request;
  const over = new AbortController();
  const stop = (): void => over.abort();
  signal.addEventListener('abort', stop, { once: true });
  let copied: Promise<HoldfastError | null> | undefined;
  let sizeBytes = 0;
  const ended = await client.serveDisk(
    { vm, disk },
    { socket, readOnly: true, ...(snapshot === undefined ? {} : { snapshot }) },
    {
      signal: over.signal,
      onServing(reply) {
        sizeBytes = reply.sizeBytes;
        const bar = progressBar(session, `exporting ${reply.vm}/${disk}`);
        copied = copyServed(request, bar.update, over.signal)
          .then(
            () => null,
            (error: unknown) => {
              if (error instanceof UsageError) throw error;
              return asHoldfastError(error, 'disk-error');
            },
          )
          .finally(bar.end);
        void copied.then(stop, stop);
      },
    },
  );
  stop();
  const failure = await copied;
  signal.throwIfAborted();
  // If the lock was lost, somebody may have written to the disk during the copy.
  if (ended?.code === 'already-running') {
    throw new ApiError({
      ...ended,
      todo: `Stop it first: \`holdfast vm stop ${vm}\`. Or export a snapshot, with --snapshot.`,
    });
  }
  if (ended !== null) throw new ApiError(ended);
  if (failure === null) return sizeBytes;
  if (failure?.details?.kind === 'unreadable-block') throw failure;
  const isFull = failure?.code === 'disk-full';
  throw new ApiError({
    code: isFull ? 'disk-full' : 'disk-error',
    message: `Exporting ${vm}/${disk} to ${file} failed: ${failure?.message ?? 'the disk was not served'}.`,
    todo: isFull ? 'Free space there, and retry.' : `See \`holdfast object show ${vm}/${disk}\`.`,
  });
}
