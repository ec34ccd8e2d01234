// What a kind of resource provides. Defaults, drift and the state after a failure are common to all: `life-cycle.ts`.

import type { TSchema } from 'typebox';
import type { ApiClient } from '../../api/client/client.ts';
import { compileCheck, type Problem } from '../../schema/problems.ts';
import { type Diagnostics, keyText } from '../diagnostics.ts';
import type { Attributes } from '../schema/attributes.ts';
import { hasUnknown, unknownValue, type Values, valueAt } from '../schema/values.ts';

export interface Context {
  readonly client: ApiClient;
  readonly diagnostics: Diagnostics;
}

export interface Change {
  readonly config: Values;
  /** Null for a creation. */
  readonly prior: Values | null;
  /** The configuration with its defaults, and with what the cluster has chosen. */
  readonly planned: Values;
}

export interface Work extends Context, Change {
  /** Records what identifies the resource or its parts as soon as they exist, so that a later failure loses nothing. */
  readonly note: (values: Values) => void;
}

export interface Resource {
  /** For messages, such as `storage policy`. */
  readonly noun: string;
  readonly meaning: string;
  /** With `id` and `name`. */
  readonly attributes: Attributes;
  /** What `tofu import` takes. */
  readonly importSyntax: string;
  /** Keys that the cluster reports exactly as they are written, and that may change by themselves after an apply. */
  readonly exactKeys?: readonly string[];

  problems(config: Values): Problem[];
  /** Returns the keys whose change needs a new resource. */
  replacedBy?(prior: Values, planned: Values): string[];
  /** Completes a plan, and says what it destroys or cannot do. It asks no host, so it is the same at the apply. */
  plan?(change: Change, diagnostics: Diagnostics): Values;
  planRemoval?(prior: Values, diagnostics: Diagnostics): void;

  /** The settings as the cluster reports them; null if the answering host knows no such resource. */
  observe(context: Context, known: Values): Promise<Values | null>;
  /** The first state of an imported resource. Absent: what `observe` finds under that id. */
  adopt?(context: Context, importId: string): Promise<Values | null>;
  create(work: Work): Promise<void>;
  update?(work: Work, prior: Values): Promise<void>;
  remove(context: Context, prior: Values): Promise<void>;
}

/** Checks a request as its route will, except for what is not known yet. */
export function requestCheck(schema: TSchema): (request: unknown) => Problem[] {
  const check = compileCheck(schema, {
    keyOf: keyText,
    // A URL or user data may hold a password.
    isSecret: (path) => ['from', 'userData'].includes(path.at(-1) ?? ''),
  });
  const isOpen = (value: unknown, [key, ...rest]: readonly string[]): boolean =>
    key === undefined
      ? hasUnknown(value)
      : value === unknownValue || isOpen(valueAt(value, key), rest);
  return (request) => check(request).filter(({ path }) => !isOpen(request, path));
}

export const changedKeys = (prior: Values, planned: Values, keys: readonly string[]): string[] =>
  keys.filter((key) => JSON.stringify(prior[key]) !== JSON.stringify(planned[key]));
