// The history files of a host, in one folder. A hung device keeps a thread for each call, so only two run at once.

import { mkdir, open, readdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ifMissing } from '../../model/errors.ts';
import { withFile } from '../../model/primitives/with-file.ts';
import type { HistoryFiles } from '../../ports/history-files.ts';
import { CallLimiter } from '../linux/call-limiter.ts';
import { syncFolder } from './durable-file.ts';

export function historyFiles(folder: string): HistoryFiles {
  const limiter = new CallLimiter(2);

  const list = (): Promise<string[]> => readdir(folder).catch(ifMissing([]));

  async function append(name: string, text: string): Promise<void> {
    await mkdir(folder, { mode: 0o700 }).catch((error: NodeJS.ErrnoException) => {
      if (error.code !== 'EEXIST') throw error;
    });
    await withFile(open(join(folder, name), 'a', 0o600), async (file) => {
      const isNew = (await file.stat()).size === 0;
      await file.appendFile(text);
      await file.datasync();
      if (isNew) await syncFolder(folder);
    });
  }

  return {
    list: () => limiter.runAsync(list),
    read: (name) => limiter.runAsync(() => readFile(join(folder, name), 'utf8')),
    append: (name, text) => limiter.runAsync(() => append(name, text)),
    remove: (name) => limiter.runAsync(() => rm(join(folder, name), { force: true })),
  };
}
