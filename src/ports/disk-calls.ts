// Promise wrappers for the callback methods of `DiskFile`, for code off the hot path (open, checkpoint, superblock,
// component headers).

import { type DiskFile, type LocalDisk } from './disk.ts';

export function promised<Value = void>(
  start: (done: (error: Error | null, value: Value) => void) => void,
): Promise<Value> {
  return new Promise((resolve, reject) =>
    start((error, value) => (error === null ? resolve(value) : reject(error))),
  );
}

export const writeTo = (file: DiskFile, offset: number, bytes: Uint8Array): Promise<void> =>
  promised((done) => file.write(offset, [bytes], done));

export const syncFile = (file: DiskFile): Promise<void> => promised((done) => file.sync(done));

export const readFrom = (file: DiskFile, offset: number, target: Uint8Array): Promise<void> =>
  promised((done) => file.read(offset, target, done));

const trialFile = 'trial';

/** Rejects unless a new file can be written, made durable and removed. */
export async function tryDevice(disk: LocalDisk): Promise<void> {
  const file = await disk.open(trialFile, { create: true });
  try {
    await writeTo(file, 0, new Uint8Array(4096));
    await syncFile(file);
  } finally {
    await file.close();
    await disk.remove(trialFile);
  }
}

/** See `DiskFile.beforeBatch`. A file that has no batches calls back at once. */
export function beforeBatch(file: DiskFile, callback: () => void): void {
  if (file.beforeBatch === undefined) callback();
  else file.beforeBatch(callback);
}
