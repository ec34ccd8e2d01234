// Serves the built web UI and the manual, without a login.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { join } from 'node:path';
import { index, sendFile, sendNotFound } from './built-folder.ts';
import { isForManual, serveManual } from './manual-files.ts';

/** The names in it contain a hash of the content. */
const assets = '/assets/';
const apiPaths = /^\/(v\d+|metrics|healthz|readyz)(\/|$)/;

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

/** `folder` has the web UI. The manual is in the folder `manual` beside it. Never rejects. */
export async function serveWebFile(
  folder: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const path = pathOf(request);
  if (isForManual(path)) return serveManual(join(folder, '../manual'), path, request, response);
  // The UI has its own router. A page's last part may have a dot, as the name of a VM does.
  const isTopFile = path.lastIndexOf('/') === 0 && path.includes('.');
  const isPage = !path.startsWith(assets) && !isTopFile;
  const isSent = await sendFile(request, response, folder, isPage ? index : path, {
    'cache-control': path.startsWith(assets) ? 'max-age=31536000, immutable' : 'no-cache',
    'content-security-policy': contentSecurityPolicy,
    'cross-origin-opener-policy': 'same-origin',
  });
  if (!isSent) sendNotFound(response, isPage ? 'This installation has no web UI.' : undefined);
}
