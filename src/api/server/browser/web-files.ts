// Serves the built web UI, without a login. The files are read and compressed once and then answered from memory, so
// no request names a path on disk, and none competes with the guests for the threads that do file I/O.

import { createHash } from 'node:crypto';
import { readdir, readFile, stat } from 'node:fs/promises';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { extname, join, relative } from 'node:path';
import { promisify } from 'node:util';
import { gzip } from 'node:zlib';

interface WebFile {
  readonly type: string;
  readonly etag: string;
  readonly plain: Buffer;
  readonly gzipped: Buffer;
}

type Files = ReadonlyMap<string, WebFile>;

const index = '/index.html';
/** The names in it contain a hash of the content. */
const assets = '/assets/';
const apiPaths = /^\/(v\d+|metrics|healthz|readyz)(\/|$)/;
/** How often to check whether an upgrade has replaced the files. */
const recheckMs = 1000;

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

/** Styles may be inline because xterm.js writes `<style>` elements, and images may be data because noVNC decodes
 * rectangles and cursors that way. Neither can run a script or reach another origin. */
const contentSecurityPolicy = [
  "default-src 'none'",
  "script-src 'self'",
  "worker-src 'self'",
  "connect-src 'self'",
  "style-src 'self' 'unsafe-inline'",
  "img-src 'self' data: blob:",
  "font-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
].join('; ');

const pathOf = ({ url = '' }: IncomingMessage): string => url.replace(/\?.*/s, '');

export function isForWebUi(request: IncomingMessage): boolean {
  const isRead = request.method === 'GET' || request.method === 'HEAD';
  return isRead && !apiPaths.test(pathOf(request));
}

export class WebFiles {
  readonly #folder: string;
  #files: Promise<Files> = Promise.resolve(new Map());
  #version = '';
  #checkedAtMs = Number.NEGATIVE_INFINITY;
  #isChecking = false;

  constructor(folder: string) {
    this.#folder = folder;
  }

  /** Never rejects. */
  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const files = await this.#current();
    const path = pathOf(request);
    // The UI has its own router. A page's last part may have a dot, as the name of a VM does.
    const isPage = !path.startsWith(assets) && !/^\/[^/]*\.[^/]*$/.test(path);
    const file = files.get(path) ?? (isPage ? files.get(index) : undefined);
    if (file === undefined) {
      const text = files.has(index) ? 'Not found.' : 'This installation has no web UI.';
      response.writeHead(404, { 'content-type': 'text/plain; charset=utf-8' }).end(`${text}\n`);
      return;
    }
    const headers = {
      'cache-control': path.startsWith(assets) ? 'max-age=31536000, immutable' : 'no-cache',
      'content-security-policy': contentSecurityPolicy,
      'cross-origin-opener-policy': 'same-origin',
      etag: file.etag,
      vary: 'accept-encoding',
    };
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
    response.end(body);
  }

  #current(): Promise<Files> {
    if (this.#isChecking || performance.now() - this.#checkedAtMs < recheckMs) return this.#files;
    this.#isChecking = true;
    const before = this.#files;
    // While an upgrade has removed the files, the earlier ones are served.
    this.#files = this.#readIfChanged()
      .catch(() => null)
      .then((files) => {
        this.#isChecking = false;
        this.#checkedAtMs = performance.now();
        return files ?? before;
      });
    return this.#files;
  }

  async #readIfChanged(): Promise<Files | null> {
    const { ino, ctimeMs } = await stat(join(this.#folder, index));
    const version = `${ino} ${ctimeMs}`;
    if (version === this.#version) return null;
    const files = new Map<string, WebFile>();
    for (const entry of await readdir(this.#folder, { recursive: true, withFileTypes: true })) {
      if (!entry.isFile()) continue;
      const path = join(entry.parentPath, entry.name);
      files.set(`/${relative(this.#folder, path)}`, await readWebFile(path));
    }
    this.#version = version;
    return files;
  }
}

async function readWebFile(path: string): Promise<WebFile> {
  const plain = await readFile(path);
  return {
    type: types[extname(path)] ?? 'application/octet-stream',
    etag: `W/"${createHash('sha256').update(plain).digest('base64url').slice(0, 22)}"`,
    plain,
    gzipped: await promisify(gzip)(plain),
  };
}
