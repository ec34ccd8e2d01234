// The types of a call of the API, and the request that it becomes. Only types come from the table, so a client loads no
// schema.

import type { TSchema } from 'typebox';
import type { Action, ActionInputs, ParamNames } from '../../model/facts/action.ts';
import type { Infer } from '../../schema/common.ts';
import type { TaskReply } from '../../schema/tasks.ts';
import type { RouteKey, Routes } from './table.ts';

export type ParamsOf<Key extends RouteKey> = Readonly<Record<ParamNames<Key>, string>>;

export type PartOf<Key extends RouteKey, Part extends 'query' | 'body'> =
  Routes[Key] extends Record<Part, infer Schema extends TSchema> ? Infer<Schema> : never;

export type ReplyOf<Key extends RouteKey> = Reply<Routes[Key]>;

type Reply<Route> = Route extends { taskResult: infer Result extends TSchema }
  ? TaskReply<Infer<Result>>
  : Route extends { reply: readonly [infer Item extends TSchema] }
    ? readonly Infer<Item>[]
    : Route extends { reply: infer Schema extends TSchema }
      ? Infer<Schema>
      : unknown;

/** An optional key may be undefined, and is then not sent. */
type Sendable<Value> = {
  [Key in keyof Value]: object extends Pick<Value, Key> ? Value[Key] | undefined : Value[Key];
};

/** A query is text. A flag, a number or a list is converted, the list with commas. */
type Query<Text> = {
  [Key in keyof Text]: string extends Text[Key]
    ? string | number | readonly string[]
    : 'true' extends Text[Key]
      ? boolean
      : Text[Key];
};

/** A part without a required key may be left out. */
type Given<Part extends string, Value> = object extends Value
  ? Partial<Record<Part, Sendable<Value>>>
  : [Value] extends [never]
    ? Partial<Record<Part, never>>
    : Record<Part, Sendable<Value>>;

/** The parameters of the path, `query` and `body`: `{ vm: 'web', body: { on: 'h2' } }`. */
export type InputOf<Key extends RouteKey> = ParamsOf<Key> &
  Given<'query', Query<PartOf<Key, 'query'>>> &
  Given<'body', PartOf<Key, 'body'>>;

/** What follows the route in a call. */
export type CallArguments<Key extends RouteKey, Options> =
  object extends InputOf<Key>
    ? [input?: InputOf<Key>, options?: Options]
    : [input: InputOf<Key>, options?: Options];

export interface ApiRequest {
  readonly method: string;
  /** With the query. */
  readonly path: string;
  readonly body?: unknown;
  /** It asks for its task at once, instead of the result. */
  readonly isAsync?: boolean;
  readonly idempotencyKey?: string | undefined;
}

export function requestOf<Key extends RouteKey>(
  route: Key,
  ...[input]: CallArguments<Key, unknown>
): ApiRequest {
  const { query, body = {}, ...params }: Record<string, unknown> = input ?? {};
  const [method = '', pattern = ''] = route.split(' ');
  const path = pattern.replace(/:(\w+)/g, (_, name: string) =>
    encodeURIComponent(String(params[name])),
  );
  const search = new URLSearchParams();
  for (const [key, value] of Object.entries(query ?? {})) {
    if (value !== undefined) search.set(key, String(value));
  }
  return {
    method,
    path: `${path}?${search.toString()}`.replace(/\?$/, ''),
    body: method === 'GET' || method === 'DELETE' ? undefined : body,
  };
}

/** What the table accepts for each argument that advice gives; `never` for one that the route does not take. */
type Accepted<Given, Taken> = {
  [Key in keyof Given]: Key extends keyof Taken ? Taken[Key] : never;
};
type AcceptedInputs = {
  [Key in keyof ActionInputs]: {
    [Part in keyof ActionInputs[Key]]: Part extends 'query' | 'body'
      ? Accepted<NonNullable<ActionInputs[Key][Part]>, NonNullable<InputOf<Key>[Part]>>
      : string;
  };
};
type Checked<_Inputs extends AcceptedInputs> = Action;

/** The type check fails here if advice can name a route or an argument that the table lacks. */
export function requestFor({ route, params, query, body }: Checked<ActionInputs>): ApiRequest {
  return requestOf<RouteKey>(route, { ...params, query, body } as never);
}
