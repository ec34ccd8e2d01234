// Writes an OVA to a file, which appears under its name only when it is complete.

import { open } from 'node:fs/promises';
import { ApiError } from '../../api/client/errors.ts';
import type { OvaPart } from '../../export/ova/archive.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { ErrorReply } from '../../schema/common.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { writeImageFile } from './image-file.ts';
import { progressBar } from './progress.ts';

export type OvaParts = AsyncIterable<OvaPart | { readonly error: ErrorReply }>;

/** Calls `write` with the parts of the OVA. */
type Supply = (signal: AbortSignal, write: (parts: OvaParts) => Promise<void>) => Promise<void>;

/** `what` names the source, such as "VM web". */
export async function saveOva(
  session: Session,
  { what, file, overwrite }: { what: string; file: string; overwrite: boolean },
  supply: Supply,
): Promise<void> {
  using stop = interruption('The export', `${file} was not written.`);
  const { signal } = stop;
  let notes: readonly string[] | null = null;
  async function write(partial: string, parts: OvaParts): Promise<void> {
    await using handle = await open(partial, 'r+');
    const bar = progressBar(session, `exporting ${what}`);
    using _bar = { [Symbol.dispose]: bar.end };
    for await (const part of parts) {
      signal.throwIfAborted();
      if ('error' in part) throw new ApiError(part.error);
      if ('notes' in part) notes = part.notes;
      else {
        const { bytes, offset } = part;
        for (let at = 0; at < bytes.length;)
          at += (await handle.write(bytes, at, bytes.length - at, offset + at)).bytesWritten;
        bar.update(part.done);
      }
    }
    if (notes === null) throw new HoldfastError('unreachable', 'The download has ended early');
    await handle.sync();
  }
  await writeImageFile({ file, overwrite }, (partial) =>
    supply(signal, (parts) => write(partial, parts)),
  ).catch((error: NodeJS.ErrnoException) => {
    signal.throwIfAborted();
    if (!['ENOSPC', 'EDQUOT', 'EFBIG'].includes(error.code ?? '')) throw error;
    const hint = 'Free space there, or name a file elsewhere.';
    throw new HoldfastError('disk-full', `There is no space left for ${file}`, { hint });
  });
  const result = { file, format: 'ova', notes: (notes ?? []) as readonly string[] };
  const lines = [`Exported ${what} to ${file}`, ...result.notes];
  session.print(result, () => lines.map((line) => `${line}.\n`).join(''));
}
