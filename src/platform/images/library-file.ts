// Checks a file for the image library: its checksum first, so that nothing parses a file that fails it.

import type { ImageFacts, ImageKind } from '../../model/images/image.ts';
import { imageOf, isIso } from '../../model/vm/image-signature.ts';
import { verifiedChecksum } from './checksum.ts';
import { assertNoWebPage, type Image, inspectDiskImage, inspectIso, readHead } from './inspect.ts';
import { assertWithin, type SizeLimit } from './sparse-file.ts';
import { inspectUnpacked } from './unpack.ts';

interface LibraryFile extends SizeLimit {
  readonly path: string;
  readonly expected: string | undefined;
  /** Returns a folder that the caller removes. */
  readonly folder: () => Promise<string>;
  readonly signal: AbortSignal;
}

export async function inspectLibraryFile(
  file: LibraryFile,
): Promise<{ image: Image; facts: ImageFacts }> {
  assertNoWebPage(file.name, await readHead(file.path));
  const checksum = await verifiedChecksum(file, file.expected, file.signal);
  const { kind, ...image } = await inspectUnpacked(file.path, file, inspectAny);
  assertWithin({ ...file, name: `The disk in ${file.name}` }, image.sizeBytes);
  return { image, facts: { kind, sizeBytes: image.sizeBytes, source: file.name, checksum } };
}

async function inspectAny(path: string): Promise<Image & { kind: ImageKind }> {
  const head = await readHead(path);
  return imageOf(head) === undefined && (isIso(head) || /\.iso$/i.test(path))
    ? { ...(await inspectIso(path)), kind: 'iso' }
    : { ...(await inspectDiskImage(path)), kind: 'disk' };
}
