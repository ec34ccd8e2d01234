// Adds a file of this machine to the image library.

import { basename, resolve } from 'node:path';
import { importImage, type WriteDisks } from '../../api/client/import.ts';
import { defaultMaxImageBytes, type ImageKind } from '../../model/images/image.ts';
import { expectedChecksum } from '../../platform/images/checksum.ts';
import { inspectLibraryFile } from '../../platform/images/library-file.ts';
import type { ImageDownloadBody, ImageReply } from '../../schema/storage/images.ts';
import { UsageError } from '../shell/failure.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { imageWriter } from './import.ts';
import { defaultScratchFolder } from './scratch-folder.ts';

export async function uploadImage(
  session: Session,
  file: string,
  { checksum, maxBytes = defaultMaxImageBytes, ...wanted }: Omit<ImageDownloadBody, 'from'>,
  only?: Extract<ImageKind, 'iso'>,
): Promise<ImageReply> {
  const socket = await (await session.client()).answeringSocket();
  const [path, source] = [resolve(file), basename(file)];
  const outcome = 'The image was not added';
  using stop = interruption('The upload', `${outcome}.`);
  await using scratch = defaultScratchFolder(session);
  const { signal } = stop;
  const expected =
    checksum === undefined ? undefined : await expectedChecksum(checksum, source, signal);
  const folder = () => scratch.path();
  const inspecting = inspectLibraryFile({ path, name: path, maxBytes, expected, folder, signal });
  const { image, facts } = await session.during(`checking ${source}`, inspecting);
  if (facts.kind !== (only ?? facts.kind)) throw new UsageError(`${path} is not an ISO image.`, '');
  const fill: WriteDisks = async (disks, ended) => {
    for (const disk of disks) await imageWriter(session, outcome)(image, disk, source, ended);
  };
  return await importImage(socket, { ...wanted, ...facts, source }, fill, signal);
}
