// The client call that prepares a restart of the daemon.

import type { RestartPreparationReply } from '../../schema/cluster/restart.ts';
import { type ApiClient, ApiError } from './client.ts';

export async function prepareRestart(
  client: ApiClient,
  forMs: number,
): Promise<RestartPreparationReply> {
  const path = '/v1/host/prepare-restart';
  try {
    return await client.command<RestartPreparationReply>('POST', path, { forMs });
  } catch (error) {
    // Only the error for an unknown route names the path.
    const isUnknown =
      error instanceof ApiError && error.code === 'bad-request' && error.message.includes(path);
    if (!isUnknown) throw error;
    const reply = {
      code: 'upgrade-required',
      message: 'The running daemon is of an older release, which cannot prepare a restart.',
      todo: 'Restart it without preparation. Its guests keep running if that takes less than 3 s.',
    };
    throw new ApiError(reply, { cause: error });
  }
}
