// Follows an operation in which the hosts take turns. The host that is asked has its turn too, and may be away for it.

import { setTimeout as sleep } from 'node:timers/promises';
import { ApiError } from '../../api/client/client.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { Session } from '../shell/session.ts';
import { inline } from '../shell/terminal.ts';
import { withProgressLine } from './drain-progress.ts';

const pollMs = 1000;

export interface Rollout<Status> {
  load(): Promise<Status>;
  isAtWork(status: Status): boolean;
  text(status: Status): string;
}

export async function followRollout<Status>(
  session: Session,
  first: Status,
  rollout: Rollout<Status>,
): Promise<Status> {
  let status = first;
  await withProgressLine(session, async (show) => {
    while (rollout.isAtWork(status)) {
      await sleep(pollMs);
      try {
        status = await rollout.load();
        if (rollout.isAtWork(status)) show(inline(rollout.text(status)));
      } catch (error) {
        const isAway = error instanceof ApiError || error instanceof HoldfastError;
        if (!isAway || !['unreachable', 'timeout', 'stopped'].includes(error.code)) throw error;
        show('waiting for the host that was asked');
      }
    }
  });
  return status;
}
