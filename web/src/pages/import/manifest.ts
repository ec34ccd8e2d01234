// Checks the files of an OVF package against its manifest. The browser's own digests cannot stream, and a disk does not fit
// into memory.

import { sha1 } from '@noble/hashes/legacy.js';
import { sha256, sha512 } from '@noble/hashes/sha2.js';
import { bytesToHex } from '@noble/hashes/utils.js';
import { parseManifest } from '../../../../src/model/images/ovf-manifest.ts';

const hashes = { sha1, sha256, sha512 };
const sliceBytes = 4 * 2 ** 20;
const maxManifestBytes = 2 ** 20;

/** `files` are keyed by their names in the package. Rejects with a sentence for the user. */
export async function assertManifest(
  manifest: File,
  files: ReadonlyMap<string, Blob>,
  signal: AbortSignal,
): Promise<void> {
  const digests = parseManifest(await manifest.slice(0, maxManifestBytes).text());
  if (typeof digests === 'number')
    throw new Error(`${manifest.name}:${digests}: expected a checksum such as SHA256(FILE)= HEX.`);
  for (const [name, file] of files) {
    const digest = digests.get(name);
    if (digest === undefined) throw new Error(`The manifest has no checksum of ${name}.`);
    const hash = hashes[digest.algorithm].create();
    for (let offset = 0; offset < file.size; offset += sliceBytes) {
      signal.throwIfAborted();
      hash.update(new Uint8Array(await file.slice(offset, offset + sliceBytes).arrayBuffer()));
    }
    if (bytesToHex(hash.digest()) !== digest.hex) {
      throw new Error(
        `${name} does not have the checksum that the manifest states. Download or copy it again.`,
      );
    }
  }
}
