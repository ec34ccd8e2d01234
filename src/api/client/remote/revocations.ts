// Asks hosts which certificates are revoked. No credentials are sent, because the one that is asked may be among them.

import { setMaxListeners } from 'node:events';
import { parseRevocations, revocationListPath } from '../../../model/revocation.ts';
import { request } from './transport.ts';

const maxListLength = 256 * 1024;

/** Returns the lists of the first `wanted` hosts that answer in time. The URLs must be registered without a token. */
export async function fetchRevocations(
  urls: readonly string[],
  wanted: number,
  timeoutMs: number,
): Promise<string[]> {
  const lists: string[] = [];
  const enough = new AbortController();
  setMaxListeners(0, enough.signal);
  const timer = setTimeout(() => enough.abort(), timeoutMs);
  await Promise.all(
    urls.map(async (url) => {
      const list = await listOf(url, enough.signal);
      if (list !== null && lists.push(list) === wanted) enough.abort();
    }),
  );
  clearTimeout(timer);
  return lists;
}

/** Null if the host is down, refused, or of a release that has no list. */
function listOf(url: string, signal: AbortSignal): Promise<string | null> {
  return new Promise((resolve) => {
    const call = request({ socketPath: url, path: revocationListPath, agent: false, signal });
    call.on('error', () => resolve(null));
    call.once('upgrade', (_response, socket) => {
      socket.destroy();
      resolve(null);
    });
    call.once('response', (response) => {
      let text = '';
      response.setEncoding('latin1').on('data', (part: string) => {
        text += part;
        if (text.length > maxListLength) call.destroy(new Error('the list is too long'));
      });
      response.once('close', () => {
        const isList =
          response.complete && response.statusCode === 200 && parseRevocations(text) !== null;
        resolve(isList ? text : null);
      });
    });
    call.end();
  });
}
