// The call `browse`: boots the appliance on a backup, and answers requests for its files until it is cancelled.

import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { errorData, type HoldfastError, reworded } from '../../../model/errors.ts';
import type { Calls } from '../../calls.ts';
import {
  encoded,
  type FileRequest,
  removeSessionFolder,
  sessionSocket,
} from '../../file-channel.ts';
import type { Job } from '../job.ts';
import { assertBackupExists, type StoredBackup } from '../manifest.ts';
import { download, listFiles } from './answers.ts';
import { boot, buildAppliance, startGuestfish } from './appliance.ts';
import { Exports } from './exports.ts';
import { GuestFiles } from './guest-files.ts';
import { CommandError, type Guestfish, helperFailure } from './guestfish.ts';

const stepEveryMs = 1000;

/** `job.confirm` tells the daemon that the session is ready. */
export async function browse(
  backup: StoredBackup,
  { folder, helper }: Calls['browse']['args'],
  job: Job,
  explain: (error: unknown) => HoldfastError,
): Promise<never> {
  const server = createServer();
  let fish: Guestfish | undefined;
  let steps: NodeJS.Timeout | undefined;
  let end: (error: unknown) => void = () => {};
  const ended = new Promise<never>((_, reject) => (end = reject));
  job.signal.addEventListener('abort', () => end(job.signal.reason));
  const exports = new Exports(end);

  async function open(): Promise<void> {
    steps = setInterval(() => void (exports.isStalled() || job.step().catch(end)), stepEveryMs);
    await exports.serve(backup, folder);
    await buildAppliance(helper, job.signal);
    const { sockets } = exports;
    fish = await startGuestfish(helper, { home: join(folder, 'home'), sockets }, end);
    await boot(fish, sockets);
    const files = new GuestFiles(fish, exports);
    await files.findFileSystems().finally(() => exports.assertAllRead());
    server.on('request', (request, response) => {
      void answer(backup, files, request, response)
        .catch((error: unknown) => {
          const data = errorData(reworded(explain(error), (message) => message.slice(0, 1500)));
          const failure = encoded({ ...data, todo: data.todo.slice(0, 1500) });
          if (response.headersSent) response.addTrailers({ failure });
          else response.setHeader('failure', failure);
        })
        .finally(() => response.end());
    });
    await once(server.listen(sessionSocket(folder)), 'listening');
    await job.confirm();
  }

  open().catch((error: unknown) =>
    end(error instanceof CommandError ? helperFailure(error.message) : error),
  );
  try {
    return await ended;
  } finally {
    clearInterval(steps);
    server.close().closeAllConnections();
    fish?.kill();
    await exports.close();
    await removeSessionFolder(folder);
  }
}

async function answer(
  { repository, id }: StoredBackup,
  files: GuestFiles,
  message: IncomingMessage,
  response: ServerResponse,
): Promise<void> {
  const request = (await json(message)) as FileRequest;
  await assertBackupExists(repository, id);
  if ('list' in request)
    return void response.write(JSON.stringify(await listFiles(files, request.list)));
  const { content, ...file } = await download(files, request.download);
  response.setHeader('file', encoded(file)).flushHeaders();
  await pipeline(content, response, { end: false });
}
