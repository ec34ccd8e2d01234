// How the daemon asks a worker for the files of its backup: HTTP on a Unix socket in the session's folder, which gives
// each download its own flow control. The header `file` describes a download; `failure` is a header or a trailer.

import { join } from 'node:path';
import type { DownloadRequest, FileListRequest } from '../model/backup/files.ts';
import { runTool } from '../platform/tool.ts';

export type FileRequest =
  { readonly list: FileListRequest } | { readonly download: DownloadRequest };

export const sessionSocket = (folder: string): string => join(folder, 'files.sock');

export const encoded = (value: object): string =>
  Buffer.from(JSON.stringify(value)).toString('base64');

export const decoded = (field: unknown): unknown =>
  JSON.parse(Buffer.from(String(field), 'base64').toString());

/** The jail could write there. Unlike Node's `rm`, this one is safe if a folder turns into a link meanwhile. */
export async function removeSessionFolder(folder: string): Promise<void> {
  await runTool('rm', ['-rf', '--', folder], { timeoutMs: 0 }).catch(() => undefined);
}
