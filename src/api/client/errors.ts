// How a call fails.

import type { ErrorReply } from '../../schema/common.ts';
import type { RouteKey } from '../routes/table.ts';

/** An error reply of a host, or a failure to reach one. */
export class ApiError extends Error {
  readonly code: string;
  readonly hint: string;

  constructor({ code, message, todo: hint }: ErrorReply, options?: { cause?: unknown }) {
    super(message, options);
    this.name = 'ApiError';
    this.code = code;
    this.hint = hint;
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

/** Only the error for an unknown route names the route. */
export function explainOldDaemon(route: RouteKey, error: unknown): unknown {
  const explanation = missingRoutes[route];
  const isUnknown = error instanceof ApiError && error.message.includes(`no ${route}`);
  if (explanation === undefined || !isUnknown) return error;
  return new ApiError({ code: 'upgrade-required', ...explanation }, { cause: error });
}
