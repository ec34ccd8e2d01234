// A reply of the API that a component shows, kept up to date while the component is mounted.

import { useEffect, useRef, useState } from 'preact/hooks';
import { type InputOf, type ReplyOf, requestOf } from '../../../src/api/routes/call.ts';
import type { RouteKey } from '../../../src/api/routes/table.ts';
import type { HistoryEventReply } from '../../../src/schema/monitoring/history.ts';
import { type ApiError, asApiError, replyTo } from './client.ts';
import { onEvent } from './live.ts';
import { startRefresher } from './refresher.ts';

const defaultPollMs = 10_000;

export interface Resource<Reply> {
  /** The last reply. It stays when a later load fails, unless the thing is gone. */
  readonly data?: Reply | undefined;
  readonly error?: ApiError | undefined;
}

export interface ResourceOptions {
  /** Also load this often, for what changes without an event. `Infinity`: never. */
  readonly everyMs?: number;
  /** The events after which to load again. The default is all. */
  readonly when?: (event: HistoryEventReply) => boolean;
  /** False: nothing is loaded. */
  readonly isEnabled?: boolean;
}

/** For what does not change while it is shown. */
export const once: ResourceOptions = { everyMs: Infinity, when: () => false };

/** Calls a route, and again after events and changes. */
export function useResource<Key extends Extract<RouteKey, `GET ${string}`>>(
  route: Key,
  input: InputOf<Key> & ResourceOptions,
): Resource<ReplyOf<Key>> {
  type Reply = ReplyOf<Key>;
  const { everyMs = defaultPollMs, when, isEnabled = true } = input;
  const request = requestOf(route, input);
  const url = isEnabled ? request.path : null;
  const [state, setState] = useState<Resource<Reply> & { url?: string }>({});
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
    const unsubscribe = onEvent((event) => {
      if (event === null || (filter.current?.(event) ?? true)) own.request();
    });
    return () => {
      unsubscribe();
      own.stop();
    };
  }, [url, everyMs]);

  return state.url === url ? state : {};
}

/** The answer to one question, which events do not refresh. Another `question` discards it, and other `facts` renew it. */
export function useAnswer<Reply>(
  question: string,
  ask: (signal: AbortSignal) => Promise<Reply>,
  facts = '',
): Resource<Reply> {
  const [state, setState] = useState<Resource<Reply> & { question?: string }>({});
  useEffect(() => {
    const stopped = new AbortController();
    const { signal } = stopped;
    setState((last) => (last.question === question ? last : {}));
    ask(signal).then(
      (data) => signal.aborted || setState({ question, data }),
      (thrown: unknown) => signal.aborted || setState({ question, error: asApiError(thrown) }),
    );
    return () => stopped.abort();
  }, [question, facts]);
  return state.question === question ? state : {};
}
