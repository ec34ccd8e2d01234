// The `ImageDownloads` port. Each download has a folder of its own, so an image can name no other file beside it.

import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { unescape as decode } from 'node:querystring';
import { HoldfastError } from '../../model/errors.ts';
import { publicSource } from '../../model/images/image.ts';
import { roundSize } from '../../model/quantities.ts';
import { LocalFileError, UsageError } from '../../model/text/usage-error.ts';
import type { DownloadJob, ImageDownloads, OpenImage } from '../../ports/image-downloads.ts';
import { expectedChecksum } from './checksum.ts';
import { confined } from './confinement.ts';
import { copyImage } from './copy.ts';
import { download, downloadFailed } from './download.ts';
import { inspectLibraryFile } from './library-file.ts';
import { assertWithin, writeSparse } from './sparse-file.ts';

const maxHours = 24;

const remove = (path: string) => rm(path, { recursive: true, force: true }).catch(() => undefined);

/** Removes what an earlier daemon has left in `directory`. */
export function createImageDownloads(directory: string): ImageDownloads {
  const emptied = remove(directory);
  return {
    async open(job) {
      await emptied;
      await mkdir(directory, { recursive: true, mode: 0o700 });
      const folder = await mkdtemp(join(directory, 'image-'));
      const stop = new AbortController();
      void job.cancelled.then((reason) => stop.abort(reason));
      const late = downloadFailed(job.url, `it takes more than ${maxHours} hours`);
      const timer = setTimeout(() => stop.abort(late), maxHours * 3_600_000).unref();
      try {
        return await fetchInto(folder, job, stop);
      } catch (error) {
        await remove(folder);
        if (!(error instanceof UsageError)) throw error;
        const hint = error instanceof LocalFileError ? '' : error.hint;
        throw new HoldfastError('bad-request', error.message.replace(/\.$/, ''), { hint });
      } finally {
        clearTimeout(timer);
      }
    },
  };
}

async function fetchInto(
  folder: string,
  job: DownloadJob,
  stop: AbortController,
): Promise<OpenImage> {
  const { url, checksum, maxBytes, onProgress } = job;
  const { signal } = stop;
  const limit = { name: publicSource(url), maxBytes };
  const fileName = decode(posix.basename(limit.name));
  const expected = checksum && (await expectedChecksum(checksum, fileName, signal));
  // Its extension tells a raw disk from any other file.
  const path = join(folder, `file-${fileName.replace(/[^\w.-]/g, '_').slice(-100)}`);
  let isEmpty = true;
  function onBytes(doneBytes: number, totalBytes: number | null): void {
    isEmpty = false;
    assertWithin(limit, totalBytes ?? 0);
    const of = totalBytes === null ? '' : ` of ${roundSize(totalBytes)}`;
    onProgress(
      `Downloading: ${roundSize(doneBytes)}${of}`,
      totalBytes && (100 * doneBytes) / totalBytes,
    );
  }
  const isVerified = expected !== undefined;
  await writeSparse(path, download(url, { signal, onBytes, isVerified }), limit);
  if (isEmpty) throw downloadFailed(url, 'the file is empty');
  onProgress('Checking and unpacking the file', null);
  const file = { ...limit, path, expected, signal, folder: async () => folder };
  const { image, facts } = await confined(signal, () => inspectLibraryFile(file));
  return {
    facts,
    async copyTo(disk, onPart) {
      const why = await confined(signal, () => copyImage(image, disk, onPart, signal));
      if (why === null) return;
      throw new HoldfastError('disk-error', `Importing ${limit.name} failed: ${why}`, { hint: '' });
    },
    close() {
      stop.abort(new HoldfastError('stopped', 'The copy was ended'));
      return remove(folder);
    },
  };
}
