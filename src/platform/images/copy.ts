// Copies an image into a new disk that a host serves over NBD.

import type { ServedDisk } from '../../ports/guests.ts';
import { type Image, imageNode } from './inspect.ts';
import { convert, nbdImage } from './qemu-img.ts';

/** Returns why it has failed, or null. */
export async function copyImage(
  image: Image,
  { socket, name }: ServedDisk,
  onProgress: (part: number) => void,
  signal: AbortSignal,
): Promise<string | null> {
  // A new disk reads as zeros, so holes are skipped. `writeback` makes qemu-img flush at the end.
  const options = [
    '-n',
    '--target-is-zero',
    '-W',
    '-t',
    'writeback',
    ...(image.isLive ? ['-U'] : []),
  ];
  const args = [...options, ...(await sourceArguments(image)), nbdImage(socket, name)];
  const { status, stderr } = await convert(args, onProgress, signal);
  return status === 0 ? null : stderr || 'qemu-img was killed';
}

async function sourceArguments(image: Image): Promise<string[]> {
  const { path, format, sizeBytes, isCut, backing } = image;
  const file = await imageNode(image);
  if (backing !== undefined || format === 'vhd') return [`json:${JSON.stringify(file)}`];
  if (isCut !== true) return ['-f', format, path];
  return [`json:${JSON.stringify({ driver: 'raw', size: sizeBytes, file })}`];
}
