// How a call fails.

import { olderDetails } from '../../model/older-messages.ts';
import type { ErrorReply } from '../../schema/common.ts';
import type { RouteKey } from '../routes/table.ts';

/** An error reply of a host, or a failure to reach one. */
export class ApiError extends Error {
  readonly code: string;
  readonly hint: string;
  readonly details: ErrorReply['details'];
  readonly reply: ErrorReply;

  constructor(reply: ErrorReply, options?: { cause?: unknown }) {
    super(reply.message, options);
    this.name = 'ApiError';
    this.code = reply.code;
    this.hint = reply.todo;
    this.details = reply.details ?? olderDetails(reply.message);
    this.reply = reply;
  }
}

const noLevels = {
  message: 'The daemon that answered has not been upgraded: it does not know feature levels.',
  todo: 'Restart it with the new build, or ask an upgraded host with --socket.',
};

/** What it means if a daemon lacks the route. */
const missingRoutes: Partial<Record<RouteKey, Omit<ErrorReply, 'code'>>> = {
  'GET /v1/cluster/upgrade': noLevels,
  'POST /v1/cluster/upgrade/finish': noLevels,
  'POST /v1/plans': {
    message: 'The daemon that answered runs a release that cannot apply VM files.',
    todo: 'Upgrade that host, or ask an upgraded one with --socket.',
  },
  'POST /v1/host/prepare-restart': {
    message: 'The running daemon is of an older release, which cannot prepare a restart.',
    todo: 'Restart it without preparation. Its guests keep running if that takes less than 3 s.',
  },
};

/** Whether the daemon is of a release without the route. */
export const lacksRoute = (error: unknown): boolean =>
  error instanceof ApiError && error.details?.kind === 'unknown-route';

export function explainOldDaemon(route: RouteKey, error: unknown): unknown {
  const explanation = missingRoutes[route];
  if (explanation === undefined || !lacksRoute(error)) return error;
  return new ApiError({ code: 'upgrade-required', ...explanation }, { cause: error });
}
