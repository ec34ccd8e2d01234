// Unpacks an untrusted tar archive. Each entry is created anew, in the target or in a folder that this run has created,
// so nothing is replaced and no link is followed. Names are Latin-1 strings, to keep their bytes.

import { chmod, link, lutimes, mkdir, open, symlink, unlink } from 'node:fs/promises';
import { pipeline } from 'node:stream/promises';
import { extract, type Header } from 'tar-stream';
import { HoldfastError } from '../../model/errors.ts';

const zeros = Buffer.alloc(2 ** 16);

const shown = (name: string): string => Buffer.from(name, 'latin1').toString();

/** NTFS shows everything as writable by all, and a guest's groups mean nothing here. */
const modeOf = ({ mode }: Header): number => mode & 0o755;

/** `depth`: how many folders are between the link and the top. A `..` after a name may follow another link anywhere. */
function staysInside(target: string, depth: number): boolean {
  const parts = target.split('/').filter((part) => part !== '' && part !== '.');
  const ups = parts.lastIndexOf('..') + 1;
  return !target.startsWith('/') && ups <= depth && parts.slice(0, ups).every((it) => it === '..');
}

export class Unpacker {
  files = 0;
  bytes = 0;
  /** The name of the file or folder that has all the rest. */
  top: string | null = null;
  /** The symbolic links that were left out, because they would lead to other files of this machine. */
  readonly outsideLinks: { readonly name: string; readonly target: string }[] = [];
  readonly #target: string;
  readonly #keepsAllLinks: boolean;
  readonly #folders = new Map<string, Header>();
  readonly #files = new Set<string>();

  constructor(target: string, keepsAllLinks = false) {
    this.#keepsAllLinks = keepsAllLinks;
    this.#target = target;
  }

  /** After a failure, the files that are complete stay. */
  async unpack(archive: AsyncIterable<Buffer>): Promise<void> {
    const entries = extract({ filenameEncoding: 'latin1' } as Parameters<typeof extract>[0]);
    let failure = null as Error | null;
    async function* untilFailure(): AsyncGenerator<Buffer> {
      try {
        yield* archive;
      } catch (error) {
        failure = error as Error;
      }
    }
    // The entries report its errors.
    pipeline(untilFailure, entries as unknown as NodeJS.WritableStream).catch(() => undefined);
    try {
      for await (const entry of entries) {
        await this.#add(entry.header, entry as AsyncIterable<Buffer>);
        entry.resume();
      }
    } catch (error) {
      failure ??= error as Error;
    }
    // Until now the folders were private, so that nobody could put a link into one.
    for (const [name, header] of [...this.#folders].reverse()) {
      await lutimes(this.#pathOf(name), header.mtime, header.mtime);
      await chmod(this.#pathOf(name), modeOf(header));
    }
    if (failure !== null) throw failure;
  }

  async #add(header: Header, content: AsyncIterable<Buffer>): Promise<void> {
    const { type, linkname } = header;
    const name = header.name.replace(/\/$/, '');
    const parts = name.split('/');
    const isPlain = parts.every((part) => !['', '.', '..'].includes(part)) && !header.pax;
    const hasPlace =
      this.top === null ? parts.length === 1 : this.#folders.has(parts.slice(0, -1).join('/'));
    if (!isPlain || !hasPlace) throw unsafe(name);
    this.top ??= shown(name);
    const path = this.#pathOf(name);
    if (type === 'directory') {
      await mkdir(path, 0o700);
      this.#folders.set(name, header);
      return;
    }
    if (type === 'file') {
      await this.#write(path, header, content);
      this.#files.add(name);
    } else if (type === 'symlink' && linkname) {
      if (!this.#keepsAllLinks && !staysInside(linkname, parts.length - 2))
        return void this.outsideLinks.push({ name: shown(name), target: shown(linkname) });
      await symlink(Buffer.from(linkname, 'latin1'), path);
    } else if (type === 'link' && linkname && this.#files.has(linkname)) {
      await link(this.#pathOf(linkname), path);
    } else {
      throw unsafe(name);
    }
    await lutimes(path, header.mtime, header.mtime);
    this.files += 1;
  }

  async #write(path: Buffer, header: Header, content: AsyncIterable<Buffer>): Promise<void> {
    await using file = await open(path, 'wx', modeOf(header));
    try {
      let offset = 0;
      for await (const chunk of content) {
        const isHole = chunk.equals(zeros.subarray(0, chunk.length));
        for (let at = isHole ? chunk.length : 0; at < chunk.length;) {
          at += (await file.write(chunk, at, chunk.length - at, offset + at)).bytesWritten;
        }
        offset += chunk.length;
        this.bytes += chunk.length;
      }
      if (offset !== header.size) throw new Error('Unexpected end of data');
      await file.truncate(offset);
    } catch (error) {
      await unlink(path);
      throw error;
    }
  }

  #pathOf(name: string): Buffer {
    return Buffer.concat([Buffer.from(`${this.#target}/`), Buffer.from(name, 'latin1')]);
  }
}

function unsafe(name: string): HoldfastError {
  return new HoldfastError('files-unreadable', `The host has sent an unsafe entry: ${shown(name)}`);
}
