// Packs a guest's file or folder into a tar archive. It is written here, not in the appliance, so that even a hostile
// file system yields only plain names below one top entry: no `..`, nothing below a link, no device, and no setuid.
// The format is GNU's, which keeps names that are not UTF-8; tar-stream cannot write those.

import { HoldfastError } from '../../../model/errors.ts';
import type { GuestFiles, Path, Status } from './guest-files.ts';
import { pathText } from './names.ts';

const blockBytes = 512;
const nameBytes = 100;
const types = {
  file: '0',
  hardLink: '1',
  symlink: '2',
  folder: '5',
  longTarget: 'K',
  longName: 'L',
};

const padding = (length: number): Buffer =>
  Buffer.alloc((blockBytes - (length % blockBytes)) % blockBytes);

function writeNumber(field: Buffer, value: number): void {
  const octal = value.toString(8).padStart(field.length - 1, '0');
  if (octal.length < field.length) return void field.write(octal);
  field.writeBigUInt64BE(BigInt(value), field.length - 8);
  field[0] = 0x80;
}

function header(type: string, name: string, status: Status, sizeBytes = 0, target = ''): Buffer {
  const block = Buffer.alloc(blockBytes);
  block.write(name, 0, nameBytes, 'latin1');
  writeNumber(block.subarray(100, 108), status.mode & 0o1777);
  writeNumber(block.subarray(108, 116), status.uid);
  writeNumber(block.subarray(116, 124), status.gid);
  writeNumber(block.subarray(124, 136), sizeBytes);
  writeNumber(block.subarray(136, 148), status.modifiedAt / 1000);
  block.write(type, 156);
  block.write(target, 157, nameBytes, 'latin1');
  block.write('ustar  ', 257);
  const checksum = block.reduce((sum, byte) => sum + byte, 8 * 0x20);
  writeNumber(block.subarray(148, 156), checksum);
  const long = (kind: string, raw: string): Buffer[] => {
    if (raw.length < nameBytes) return [];
    const bytes = Buffer.from(`${raw}\0`, 'latin1');
    return [header(kind, '././@LongLink', status, bytes.length), bytes, padding(bytes.length)];
  };
  return Buffer.concat([...long(types.longTarget, target), ...long(types.longName, name), block]);
}

/** What cannot be opened is left out, and reported by an error after the rest. */
export async function* archiveOf(
  files: Pick<GuestFiles, 'names' | 'status' | 'target' | 'content'>,
  top: Path,
  topStatus: Status,
): AsyncGenerator<Buffer, void> {
  const firstNames = new Map<string, string>();
  const missing: string[] = [];
  let firstReason = '';

  async function* entry(path: Path, known?: Status): AsyncGenerator<Buffer, void> {
    const status = known ?? (await files.status(path));
    const { kind, inode, sizeBytes } = status;
    const name = path.slice(top.length - 1).join('/');
    if (kind === 'folder') {
      const names = await files.names(path);
      yield header(types.folder, `${name}/`, status);
      for (const child of names) yield* unlessUnreadable([...path, child]);
    } else if (kind === 'symlink') {
      yield header(types.symlink, name, status, 0, await files.target(path));
    } else if (kind === 'file' && inode !== null && firstNames.has(inode)) {
      yield header(types.hardLink, name, status, 0, firstNames.get(inode));
    } else if (kind === 'file') {
      const content = await begun(files.content(path, sizeBytes));
      if (inode !== null) firstNames.set(inode, name);
      yield header(types.file, name, status, sizeBytes);
      yield* content;
      yield padding(sizeBytes);
    }
  }

  async function* unlessUnreadable(path: Path): AsyncGenerator<Buffer, void> {
    yield* await begun(entry(path)).catch(({ message }: Error) => {
      firstReason ||= message;
      missing.push(pathText(path));
      return [];
    });
  }

  yield* entry(top, topStatus);
  yield Buffer.alloc(2 * blockBytes);
  if (missing.length === 0) return;
  const more = missing.length > 5 ? ` and ${missing.length - 5} more` : '';
  const text = `Left out ${missing.slice(0, 5).join(', ')}${more}. ${firstReason}`;
  throw new HoldfastError('files-unreadable', text);
}

/** The same chunks. It rejects if the first one fails, when nothing has been sent yet. */
export async function begun(chunks: AsyncGenerator<Buffer, void>): Promise<AsyncIterable<Buffer>> {
  const first = await chunks.next();
  return (async function* () {
    if (first.done !== true) yield first.value;
    yield* chunks;
  })();
}
