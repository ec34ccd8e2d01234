// Recognises files that are mistaken for a VM's definition, and names the command that takes them.

import { constants, gunzipSync } from 'node:zlib';
import { valueOr } from '../../model/primitives/value-or.ts';
import {
  archiveOf,
  hasMagic,
  imageOf,
  isIso,
  signatureBytes,
} from '../../model/vm/image-signature.ts';
import { readHead } from '../../platform/images/inspect.ts';
import { UsageError } from '../shell/failure.ts';

const fromDisk = '`holdfast vm create NAME --disk from=FILE`';

/** What cannot be read or is damaged is left to its reader. */
export async function assertMayBeDefinition(file: string): Promise<void> {
  const head = await readHead(file).catch(() => null);
  if (head === null) return;
  const archive = archiveOf(head);
  const content = archive === 'gzip' ? gunzippedStart(head) : head;
  if (content === null || hasMagic(content, 257, 'ustar')) return;
  const refused = (what: string, hint: string): UsageError =>
    new UsageError(`${file} is ${what}, not the definition of a VM.`, hint);
  if (isIso(content))
    throw refused('an ISO image', 'Give it to `holdfast vm create` with `--cdrom FILE`.');
  const isNamedImage =
    archive !== undefined && /\.(qcow2|raw|img|vmdk|vhdx?|vdi)\.(gz|xz|zstd?)$/i.test(file);
  if (imageOf(content) !== undefined || hasMagic(content, 510, '\x55\xaa') || isNamedImage)
    throw refused(
      `a ${archive ? 'compressed ' : ''}disk image`,
      `Create a VM from it with ${fromDisk}.`,
    );
  if (archive !== undefined && content.length >= signatureBytes)
    throw refused(
      `an archive (${archive})`,
      `Unpack it first. If it holds a disk image, use ${fromDisk}.`,
    );
}

function gunzippedStart(head: Buffer): Buffer | null {
  return valueOr(() => gunzipSync(head, { finishFlush: constants.Z_SYNC_FLUSH }), null);
}
