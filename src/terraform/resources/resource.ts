// What a kind of resource provides. Defaults, drift and the state after a failure are common to all: `life-cycle.ts`.

import { isDeepStrictEqual } from 'node:util';
import type { TSchema } from 'typebox';
import type { ApiClient } from '../../api/client/client.ts';
import { compileCheck, type Problem } from '../../schema/problems.ts';
import { type Diagnostics, keyText } from '../diagnostics.ts';
import type { Run } from '../run.ts';
import type { Attributes } from '../schema/attributes.ts';
import { hasUnknown, unknownValue, type Values, valueAt } from '../schema/values.ts';

export interface Context {
  readonly client: ApiClient;
  readonly diagnostics: Diagnostics;
  readonly run: Run;
}

export interface Change {
  readonly config: Values;
  /** Null for a creation. */
  readonly prior: Values | null;
  /** The configuration with its defaults, and with what the cluster has chosen. */
  readonly planned: Values;
}

export type Update = Change & { readonly prior: Values };

export interface Work extends Context, Change {
  /** Records what identifies the resource or its parts as soon as they exist, so that a later failure loses nothing. */
  readonly note: (values: Values) => void;
}

export interface Resource {
  /** Its name in a configuration. */
  readonly type: string;
  /** For messages, such as `storage policy`. */
  readonly noun: string;
  readonly meaning: string;
  /** With `id`, and with `name` unless a cluster has only one. */
  readonly attributes: Attributes;
  /** What `tofu import` takes. */
  readonly importSyntax: string;
  /** Keys that the cluster reports exactly as they are written, and that may change by themselves after an apply. */
  readonly exactKeys?: readonly string[];
  /** By key: another key whose change also changes what the cluster reports for it. */
  readonly followsKey?: Readonly<Record<string, string>>;

  /** What no two resources share, if that is more than `name`; undefined while it is not known. */
  uniqueName?(values: Values): string | undefined;
  problems(config: Values): Problem[];
  /** Returns the keys whose change needs a new resource. */
  replacedBy?(prior: Values, planned: Values): string[];
  /** Completes a plan, and says what it destroys or cannot do. It asks no host, so it is the same at the apply. */
  plan?(change: Change, diagnostics: Diagnostics): Values;
  planRemoval?(prior: Values, diagnostics: Diagnostics): void;
  /** Returns the cluster's refusals of a plan, or throws. `replaced` is the state that is removed first. */
  check?(context: Context, change: Change, replaced: Values | null): Promise<unknown[]>;

  /** The settings as the cluster reports them; null if the answering host knows no such resource. What it returns under
   * `seen` is kept in the private state, and is part of the next `known` and `prior`. */
  observe(context: Context, known: Values): Promise<Values | null>;
  /** The first state of an imported resource. Absent: what `observe` finds under that id, which is its unique name. */
  adopt?(context: Context, importId: string): Promise<Values | null>;
  create(work: Work): Promise<void>;
  update?(work: Work, prior: Values): Promise<void>;
  remove(context: Context, prior: Values): Promise<void>;
}

/** For the description of an attribute that is in the state only while the configuration has it. */
export const leftAlone = 'It is left alone until the configuration has it.';

/** Checks a request as its route will, except for what is not known yet. */
export function requestCheck(schema: TSchema): (request: unknown) => Problem[] {
  const check = compileCheck(schema, {
    keyOf: keyText,
    // A URL, user data or an answer file may hold a password.
    isSecret: (path) => ['from', 'userData', 'unattend'].includes(path.at(-1) ?? ''),
  });
  const isOpen = (value: unknown, [key, ...rest]: readonly string[]): boolean =>
    key === undefined
      ? hasUnknown(value)
      : value === unknownValue || isOpen(valueAt(value, key), rest);
  return (request) => check(request).filter(({ path }) => !isOpen(request, path));
}

export const changedKeys = (prior: Values, planned: Values, keys: readonly string[]): string[] =>
  keys.filter((key) => !isDeepStrictEqual(prior[key], planned[key]));

/** What to do about a resource that VMs still use when it is removed. */
export const removalHint =
  'OpenTofu removes a resource before it changes those that have used it. Apply the change of the VMs first, with -target.';

/** Throws unless the project exists, or this run creates it. */
export async function assertProject({ client, run }: Context, project: unknown): Promise<void> {
  if (typeof project === 'string' && !run.pending('holdfast_project', project))
    await client.call('GET /v1/projects/:project', { project });
}
