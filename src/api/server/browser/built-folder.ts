// A folder of built files for browsers. The files are read and compressed once and then answered from memory, so no
// request names a path on disk, and none competes with the guests for the threads that do file I/O.

import { createHash } from 'node:crypto';
import { readdir, readFile, stat } from 'node:fs/promises';
import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { extname, join, relative } from 'node:path';
import { Readable } from 'node:stream';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

interface BuiltFile {
  readonly type: string;
  readonly etag: string;
  readonly plain: Buffer;
  readonly gzipped: Buffer;
}

/** Keyed by the path in the folder, which begins with a slash. */
type Files = ReadonlyMap<string, BuiltFile>;

export const index = '/index.html';
/** How often to check whether an upgrade has replaced the files. */
const recheckMs = 1000;
/** Large files are sent in slices of this size. Otherwise TLS would hold an encrypted copy of the whole file for each slow client. */
const sliceBytes = 64 * 1024;

const types: Readonly<Record<string, string>> = {
  '.css': 'text/css; charset=utf-8',
  '.html': 'text/html; charset=utf-8',
  '.ico': 'image/x-icon',
  '.js': 'text/javascript; charset=utf-8',
  '.json': 'application/json',
  '.png': 'image/png',
  '.svg': 'image/svg+xml',
  '.txt': 'text/plain; charset=utf-8',
  '.woff2': 'font/woff2',
};

export class BuiltFolder {
  readonly #folder: string;
  #files: Promise<Files> = Promise.resolve(new Map());
  #version = '';
  /** The paths of the files that could not be read. While the folder is unchanged, only these are read again. */
  #unread: readonly string[] = [];
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #isChecking = false;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Empty if the folder was not built. Never rejects. */
  current(): Promise<Files> {
    if (this.#isChecking || performance.now() - this.#checkedAtMs < recheckMs) return this.#files;
    this.#isChecking = true;
    const before = this.#files;
    // While an upgrade has removed the files, the earlier ones are served.
    this.#files = this.#readIfChanged(before)
      .catch(() => null)
      .then((files) => {
        this.#isChecking = false;
        this.#checkedAtMs = performance.now();
        return files ?? before;
      });
    return this.#files;
  }

  async #readIfChanged(before: Promise<Files>): Promise<Files | null> {
    const { ino, ctimeMs } = await stat(join(this.#folder, index));
    const version = `${ino} ${ctimeMs}`;
    const isNew = version !== this.#version;
    if (!isNew && this.#unread.length === 0) return null;
    const files = new Map(isNew ? [] : await before);
    const unread: string[] = [];
    for (const path of isNew ? await filesIn(this.#folder) : this.#unread) {
      try {
        files.set(`/${relative(this.#folder, path)}`, await readBuiltFile(path));
      } catch (error) {
        const isBeingReplaced = isNew && (error as NodeJS.ErrnoException).code === 'ENOENT';
        if (isBeingReplaced) return null;
        unread.push(path);
      }
    }
    this.#version = version;
    this.#unread = unread;
    return files;
  }
}

async function filesIn(folder: string): Promise<string[]> {
  const entries = await readdir(folder, { recursive: true, withFileTypes: true });
  return entries.filter((it) => it.isFile()).map((it) => join(it.parentPath, it.name));
}

async function readBuiltFile(path: string): Promise<BuiltFile> {
  const plain = await readFile(path);
  return {
    type: types[extname(path)] ?? 'application/octet-stream',
    etag: `W/"${createHash('sha256').update(plain).digest('base64url').slice(0, 22)}"`,
    plain,
    gzipped: await promisify(gzip)(plain),
  };
}

export function sendFile(
  request: IncomingMessage,
  response: ServerResponse,
  file: BuiltFile,
  policy: OutgoingHttpHeaders,
): void {
  const headers = { ...policy, etag: file.etag, vary: 'accept-encoding' };
  if (request.headers['if-none-match'] === file.etag) {
    response.writeHead(304, headers).end();
    return;
  }
  const acceptsGzip = /\bgzip\b(?!; *q=0(\.0*)?(,|$))/.test(
    String(request.headers['accept-encoding']),
  );
  const body = acceptsGzip ? file.gzipped : file.plain;
  if (acceptsGzip) response.setHeader('content-encoding', 'gzip');
  response.writeHead(200, {
    ...headers,
    'content-type': file.type,
    'content-length': body.length,
  });
  if (request.method === 'HEAD' || body.length <= sliceBytes) response.end(body);
  else Readable.from(slicesOf(body)).pipe(response);
}

function* slicesOf(body: Buffer): Generator<Buffer> {
  for (let at = 0; at < body.length; at += sliceBytes) yield body.subarray(at, at + sliceBytes);
}

export function sendNotFound(response: ServerResponse, text = 'Not found.'): void {
  response.writeHead(404, { 'content-type': 'text/plain; charset=utf-8' }).end(`${text}\n`);
}
