// Serves the manual's site, which `make manual` builds. It shares the web UI's host and port, but not its origin: a
// sandbox gives each page an origin of its own, so that no script of the manual can use the reader's session.

import type { IncomingMessage, ServerResponse } from 'node:http';
import { manualPath } from '../../../schema/protocol.ts';
import { index, isBuilt, sendFile, sendNotFound } from './built-folder.ts';

/** Styles may be inline because Mermaid writes them into its diagrams. The only form is that of the search. */
const contentSecurityPolicy = [
  'sandbox allow-scripts allow-forms allow-popups allow-popups-to-escape-sandbox',
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self' 'unsafe-inline'",
  "img-src 'self'",
  "base-uri 'none'",
  "form-action 'self'",
  "frame-ancestors 'none'",
].join('; ');

export const isForManual = (path: string): boolean => `${path}/`.startsWith(`${manualPath}/`);

export async function serveManual(
  folder: string,
  path: string,
  request: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const name = path.slice(manualPath.length);
  // The links between the pages are relative.
  if (name === '') return void response.writeHead(302, { location: `${manualPath}/` }).end();
  const isSent = await sendFile(request, response, folder, name === '/' ? index : name, {
    'cache-control': 'no-cache',
    'content-security-policy': contentSecurityPolicy,
    // To a page in the sandbox, its own styles, scripts and images come from another origin.
    'cross-origin-resource-policy': 'cross-origin',
  });
  if (isSent) return;
  const noPage = `The manual has no such page. Its contents are at ${manualPath}/.`;
  sendNotFound(response, (await isBuilt(folder)) ? noPage : notBuiltText(name));
}

function notBuiltText(name: string): string {
  const page =
    /^\/((?:operating|reference|internals)\/[a-z0-9-]+)\.html$/.exec(name)?.[1] ?? 'README';
  return [
    `This installation has the manual only as Markdown: read docs/${page}.md in Holdfast's folder.`,
    'The Debian package includes the site. In a checkout, `make manual` builds it.',
  ].join('\n');
}
