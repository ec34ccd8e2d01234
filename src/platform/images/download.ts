// Reads a file over HTTP or HTTPS. A transfer that is cut off continues with a range request (RFC 9110, section 14).

import { type IncomingMessage, STATUS_CODES } from 'node:http';
import { HoldfastError } from '../../model/errors.ts';
import { isUrl, publicSource } from '../../model/images/image.ts';
import { HttpClient } from '../http/client.ts';
import { Retries } from '../http/retries.ts';

const maxRedirects = 10;
/** How long attempts may bring no new byte. A server that has never sent anything is probably the wrong one. */
const retryForMs = { atFirst: 1200, later: 190_000 };

export interface DownloadOptions {
  readonly signal: AbortSignal;
  /** It may throw a `HoldfastError` to end the download. */
  readonly onBytes?: (doneBytes: number, totalBytes: number | null) => void;
  /** The content is verified by a checksum, so HTTPS may redirect to HTTP, and mirrors may differ in their dates. */
  readonly isVerified?: boolean;
}

interface Version {
  readonly totalBytes: number | null;
  readonly validator: string | undefined;
}

export function downloadFailed(url: string, why: string, hint = ''): HoldfastError {
  const text = `Cannot download ${publicSource(url)}: ${why}`;
  return new HoldfastError('download-failed', text, { hint });
}

export async function* download(url: string, options: DownloadOptions): AsyncGenerator<Buffer> {
  const { signal, onBytes } = options;
  let first: Version | undefined;
  let doneBytes = 0;
  for (const retries = new Retries(); ;) {
    let response: IncomingMessage | undefined;
    try {
      response = await follow(url, doneBytes, options);
      const { offset, ...version } = describe(url, response);
      first ??= version;
      assertSameFile(url, first, version, options);
      if (offset > doneBytes) throw downloadFailed(url, 'the server sent a wrong range');
      let at = offset;
      for await (const chunk of response as AsyncIterable<Buffer>) {
        // A server without ranges begins again.
        const fresh = chunk.subarray(doneBytes - at);
        at += chunk.length;
        if (fresh.length === 0) continue;
        doneBytes = at;
        retries.reset();
        onBytes?.(doneBytes, first.totalBytes);
        yield fresh;
      }
      if (at >= (first.totalBytes ?? doneBytes)) return;
      throw new Error('the server closed the connection early');
    } catch (error) {
      signal.throwIfAborted();
      if (error instanceof HoldfastError) throw error;
      response?.destroy();
      if (!(await retries.pause(doneBytes === 0 ? retryForMs.atFirst : retryForMs.later, signal))) {
        const { message, code = 'error' } = error as NodeJS.ErrnoException;
        throw downloadFailed(url, message === 'aborted' ? 'it was cut off' : message || code);
      }
    } finally {
      response?.destroy();
    }
  }
}

function assertSameFile(url: string, first: Version, now: Version, options: DownloadOptions): void {
  const isSameSize = (first.totalBytes ?? now.totalBytes) === (now.totalBytes ?? first.totalBytes);
  if (isSameSize && (options.isVerified === true || first.validator === now.validator)) return;
  throw downloadFailed(url, 'the file has changed during the download', 'Try again.');
}

/** A plain `Error` is worth another attempt. */
function describe(url: string, response: IncomingMessage): Version & { offset: number } {
  const { statusCode = 0, headers } = response;
  const answer = `the server answered ${statusCode} ${STATUS_CODES[statusCode] ?? ''}`.trim();
  if (statusCode >= 500 || statusCode === 429) throw new Error(answer);
  const validator = headers['last-modified'] ?? headers.etag;
  if (statusCode === 200) {
    const length = headers['content-length'];
    return { offset: 0, totalBytes: length === undefined ? null : Number(length), validator };
  }
  const range = /^bytes (\d+)-\d+\/(\d+)$/.exec(headers['content-range'] ?? '');
  if (statusCode !== 206 || range === null) throw downloadFailed(url, answer, 'Check the URL.');
  return { offset: Number(range[1]), totalBytes: Number(range[2]), validator };
}

async function follow(url: string, offset: number, options: DownloadOptions) {
  if (!isUrl(url) || !URL.canParse(url)) throw downloadFailed(url, 'it is not a valid URL');
  let target = new URL(url);
  const { protocol } = target;
  const headers = offset > 0 ? { range: `bytes=${offset}-` } : {};
  for (let redirects = 0; redirects <= maxRedirects; redirects += 1) {
    const response = await new HttpClient(target).send({ headers, signal: options.signal });
    const { location } = response.headers;
    if (location === undefined || Math.floor((response.statusCode ?? 0) / 100) !== 3)
      return response;
    response.destroy();
    target = new URL(location, target);
    if (!isUrl(target.href)) throw downloadFailed(url, 'it redirects to neither HTTP nor HTTPS');
    if (protocol === 'https:' && target.protocol === 'http:' && options.isVerified !== true) {
      throw downloadFailed(url, 'it redirects from HTTPS to HTTP, and has no checksum');
    }
  }
  throw downloadFailed(url, `it redirects more than ${maxRedirects} times`);
}
