// Verifies a file against a checksum, or against a list such as SHA256SUMS.

import { createHash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { posix } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { isUrl, publicSource } from '../../model/images/image.ts';
import { download, downloadFailed } from './download.ts';

const maxListBytes = 2 ** 20;
const digest = /\b(?:[0-9a-f]{128}|[0-9a-f]{64})\b/i;

/** `given` is a checksum, or the URL of a list that has `fileName`. Returns `ALGORITHM:HEX`. */
export async function expectedChecksum(
  given: string,
  fileName: string,
  signal: AbortSignal,
): Promise<string> {
  const line = isUrl(given) ? lineFor(await readList(given, signal), fileName) : given;
  const hex = digest.exec(line ?? '')?.[0].toLowerCase();
  if (hex !== undefined) return `sha${4 * hex.length}:${hex}`;
  const text = `${publicSource(given)} has no SHA-256 or SHA-512 checksum for ${fileName}`;
  throw new HoldfastError('bad-request', text, { hint: '' });
}

async function readList(url: string, signal: AbortSignal): Promise<string> {
  const chunks: Buffer[] = [];
  function onBytes(doneBytes: number): void {
    if (doneBytes > maxListBytes)
      throw downloadFailed(url, 'it is too large for a list of checksums');
  }
  for await (const chunk of download(url, { signal, onBytes })) chunks.push(chunk);
  return Buffer.concat(chunks).toString();
}

/** A line is `HEX  NAME`, `HEX *NAME` or `SHA256 (NAME) = HEX`. A list for one file may have only `HEX`. */
function lineFor(list: string, fileName: string): string | undefined {
  if (/^\w+$/.test(list.trim())) return list;
  return list.split(/\r?\n/).find((line) => {
    const [, gnu, bsd] =
      /^(?:\w{64,} +\*?(.+)|SHA(?:256|512) ?\((.+)\) ?= ?\w+)$/.exec(line.slice(0, 1024)) ?? [];
    return posix.basename(gnu ?? bsd ?? '') === fileName;
  });
}

/** Returns the file's checksum, and throws if another is expected. */
export async function verifiedChecksum(
  { path, name }: { readonly path: string; readonly name: string },
  expected: string | undefined,
  signal: AbortSignal,
): Promise<string> {
  const algorithm = expected?.split(':')[0] ?? 'sha256';
  const hash = createHash(algorithm);
  for await (const chunk of createReadStream(path, { highWaterMark: 2 ** 18 })) {
    signal.throwIfAborted();
    hash.update(chunk as Buffer);
  }
  const found = `${algorithm}:${hash.digest('hex')}`;
  if (found === (expected ?? found)) return found;
  const text = `${name} has the wrong checksum: expected ${expected}, found ${found}`;
  throw new HoldfastError('bad-request', text, {
    hint: 'The file is damaged, or is another version. A checksum is that of the file before it is unpacked.',
  });
}
