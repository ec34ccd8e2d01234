// `--watch`: polls a list or a status, and shows it again whenever it has changed. Polling also notices what has no
// event, such as free space and the progress of a resync.

import { setTimeout as sleep } from 'node:timers/promises';
import { Option } from '@commander-js/extra-typings';
import {
  type ApiClient,
  ApiError,
  type CallArguments,
  type ReplyOf,
  type RouteKey,
} from '../../api/client/client.ts';
import { HoldfastError } from '../../model/errors.ts';
import { printFailure } from './failure.ts';
import { recordText } from './formats.ts';
import type { Io } from './io.ts';
import type { Session } from './session.ts';

const intervalMs = 1000;

export function watchOption() {
  return new Option('-w, --watch', 'show it again whenever it changes, until Ctrl-C');
}

export interface View<Value> {
  readonly watch: true | undefined;
  readonly load: (client: ApiClient) => Promise<Value>;
  readonly text: (value: Value) => string;
}

interface ReplyView<Value> {
  readonly watch?: true | undefined;
  readonly text: (io: Io, reply: Value) => string;
}

/** Prints the view of one route's reply. */
export async function showReply<Key extends RouteKey>(
  session: Session,
  { watch, text }: ReplyView<ReplyOf<Key>>,
  route: Key,
  ...input: CallArguments<Key, never>
): Promise<void> {
  const load = (client: ApiClient) => client.call(route, ...input);
  await showView(session, { watch, load, text: (reply) => text(session.io, reply) });
}

/** Prints the view, and returns what it showed first. A watch ends only when its output is closed. */
export async function showView<Value>(session: Session, view: View<Value>): Promise<Value> {
  const client = await session.client();
  const first = await view.load(client); // a mistyped name ends a watch, too
  if (view.watch) await watch(session, client, view, first);
  else session.print(first, view.text);
  return first;
}

async function watch<Value>(
  { io, json, format }: Session,
  client: ApiClient,
  view: View<Value>,
  first: Value,
): Promise<void> {
  const clearScreen = json ? undefined : io.clearScreen;
  let shown: string | null = null;
  const show = (value: Value): void => {
    const text = json ? recordText(format, value) : view.text(value);
    if (text === shown) return;
    clearScreen?.();
    io.out(shown === null || json || clearScreen !== undefined ? text : `\n${text}`);
    shown = text;
  };
  show(first);
  for (;;) {
    await sleep(intervalMs, undefined, { signal: io.closed }).catch(() => undefined);
    if (io.closed.aborted) return;
    try {
      show(await view.load(client));
    } catch (error) {
      // People watch a cluster while its hosts fail and restart, so the watch goes on.
      if (!(error instanceof ApiError || error instanceof HoldfastError)) throw error;
      if (shown === error.code) continue;
      clearScreen?.(); // what it shows may no longer be true
      printFailure(io, error, format);
      shown = error.code;
    }
  }
}
