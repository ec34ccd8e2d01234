// A reply of the API that a component shows, kept up to date while the component is mounted.

import { useEffect, useRef, useState } from 'preact/hooks';
import { type InputOf, type ReplyOf, requestOf } from '../../../src/api/routes/call.ts';
import type { RouteKey } from '../../../src/api/routes/table.ts';
import type { HistoryEventReply } from '../../../src/schema/monitoring/history.ts';
import { type ApiError, asApiError, replyTo } from './client.ts';
import { onEvent } from './live.ts';
import { type Refresher, startRefresher } from './refresher.ts';

const defaultPollMs = 10_000;

export interface Resource<Reply> {
  /** The last reply. It stays when a later load fails, unless the thing is gone. */
  readonly data: Reply | undefined;
  readonly error: ApiError | undefined;
  reload(): void;
}

export interface ResourceOptions {
  /** Also load this often, for what changes without an event. `Infinity`: never. */
  readonly everyMs?: number;
  /** The events after which to load again. The default is all. */
  readonly when?: (event: HistoryEventReply) => boolean;
  /** False: nothing is loaded. */
  readonly isEnabled?: boolean;
}

/** Calls a route, and again after events and changes. */
export function useResource<Key extends Extract<RouteKey, `GET ${string}`>>(
  route: Key,
  input: InputOf<Key> & ResourceOptions,
): Resource<ReplyOf<Key>> {
  type Reply = ReplyOf<Key>;
  const { everyMs = defaultPollMs, when, isEnabled = true } = input;
  const request = requestOf(route, input);
  const url = isEnabled ? request.path : null;
  const [state, setState] = useState<{ url?: string; data?: Reply; error?: ApiError }>({});
  const refresher = useRef<Refresher | null>(null);
  const filter = useRef(when);
  filter.current = when;

  useEffect(() => {
    if (url === null) return undefined;
    const own = startRefresher(async (signal) => {
      try {
        const data = await replyTo<Reply>(request, { signal });
        if (!signal.aborted) setState({ url, data });
      } catch (thrown) {
        if (signal.aborted) return;
        const error = asApiError(thrown);
        setState((last) => ({
          ...(last.url === url && error.status !== 404 ? last : { url }),
          error,
        }));
      }
    }, everyMs);
    refresher.current = own;
    const unsubscribe = onEvent((event) => {
      if (event === null || (filter.current?.(event) ?? true)) own.request();
    });
    return () => {
      unsubscribe();
      own.stop();
    };
  }, [url, everyMs]);

  const { data, error } = state.url === url ? state : { data: undefined, error: undefined };
  return { data, error, reload: () => refresher.current?.request() };
}
