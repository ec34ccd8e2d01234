// The errors and warnings of one call, which Terraform shows beside the line of the configuration that they concern.

import { ApiError } from '../api/client/client.ts';
import { errorData, HoldfastError } from '../model/errors.ts';
import { type Action, commandOf } from '../model/facts/action.ts';
import { formatPath, type Problem } from '../schema/problems.ts';
import {
  type Attributes,
  inTerraformWords,
  type Shape,
  snakeCase,
  terraformName,
} from './schema/attributes.ts';

type Step = { attributeName: string } | { elementKeyInt: number };

export interface Diagnostic {
  readonly severity: 1 | 2;
  readonly summary: string;
  readonly detail: string;
  readonly attribute?: { readonly steps: readonly Step[] };
}

/** The API's keys and the positions of blocks, from the root of the resource. */
type Path = readonly string[];

/** A failure that one attribute has caused. */
export class AttributeError extends Error {
  readonly path: Path;

  constructor(path: Path, message: string) {
    super(message);
    this.path = path;
  }
}

export const codeOf = (error: unknown): string | null =>
  error instanceof ApiError || error instanceof HoldfastError ? error.code : null;

/** For `catch`: turns errors with these codes into null. */
export const nullFor =
  (...codes: readonly string[]) =>
  (error: unknown): null => {
    if (codes.includes(codeOf(error) ?? '')) return null;
    throw error;
  };

/** What one of the cluster's own checks refuses, if anything. */
export function problemsOf(check: () => unknown): Problem[] {
  try {
    check();
    return [];
  } catch (error) {
    const details = error instanceof HoldfastError ? errorData(error).details : undefined;
    if (details?.kind !== 'invalid-field') throw error;
    return [{ path: details.path, text: `\`${keyText(details.path)}\`: ${details.problem}` }];
  }
}

export class Diagnostics {
  readonly list: Diagnostic[] = [];
  readonly #attributes: Attributes;

  constructor(attributes: Attributes) {
    this.#attributes = attributes;
  }

  get hasErrors(): boolean {
    return this.list.some(({ severity }) => severity === 1);
  }

  error(summary: string, detail: string, path: Path = []): void {
    this.#add(1, summary, detail, path);
  }

  /** Terraform shows only the first of the warnings with one summary, so a summary names its subject. */
  warn(summary: string, detail: string, path: Path = []): void {
    this.#add(2, summary, detail, path);
  }

  failure(summary: string, error: unknown): void {
    if (!(error instanceof ApiError || error instanceof HoldfastError)) {
      const path = error instanceof AttributeError ? error.path : [];
      return this.error(summary, (error as Error).message ?? String(error), path);
    }
    const {
      message,
      todo,
      actions = [],
      details,
    } = error instanceof ApiError ? error.reply : errorData(error);
    const [key = ''] = details?.kind === 'invalid-field' ? details.path : [];
    const attribute = this.#attributes[key];
    if (details?.kind === 'invalid-field' && attribute !== undefined && actions.length === 0) {
      // The hint is for the flags of the CLI, and the attribute has its own description.
      const detail = `\`${keyText(details.path)}\`: ${details.problem}`;
      return this.error(summary, `${detail}\n\n${inTerraformWords(attribute.meaning)}`, [key]);
    }
    let [hint, path] = [todo, [key]];
    for (const action of actions) {
      const settings = Object.entries(settingsOf(action));
      if (settings.length === 0 || settings.some(([one]) => !(one in this.#attributes))) continue;
      const lines = settings.map(([one, value]) => `${snakeCase(one)} = ${JSON.stringify(value)}`);
      hint = hint.replace(commandOf(action), () => lines.join('`, `'));
      path = settings.map(([one]) => one).slice(0, 1);
    }
    this.error(summary, `${message}\n\n${hint}`.trim(), path);
  }

  #add(severity: 1 | 2, summary: string, detail: string, path: Path): void {
    const steps = stepsOf({ kind: 'object', attributes: this.#attributes }, path);
    const place = steps.length > 0 && { attribute: { steps } };
    this.list.push({ severity, summary, detail, ...place });
  }
}

/** The attributes of a VM that do what the action does. */
function settingsOf({ route, body }: Action): Readonly<Record<string, unknown>> {
  if (route === 'POST /v1/vms/:vm/start') return body === undefined ? { power: 'running' } : {};
  if (route === 'POST /v1/vms/:vm/stop') return body === undefined ? { power: 'off' } : {};
  return (route === 'PATCH /v1/vms/:vm' && body) || {};
}

/** `disk[0].size_bytes` for `['disks', '0', 'sizeBytes']`. */
export function keyText(path: Path): string {
  const isBlock = (key: string, at: number): boolean =>
    ['disks', 'nics', 'rules'].includes(key) && path[at + 1] !== undefined;
  return formatPath(path.map((key, at) => (isBlock(key, at) ? key.slice(0, -1) : snakeCase(key))));
}

export function stepsOf(shape: Shape, [key, ...rest]: Path): Step[] {
  if (key === undefined) return [];
  if ('item' in shape) {
    const isIndex = /^\d+$/.test(key);
    return isIndex ? [{ elementKeyInt: Number(key) }, ...stepsOf(shape.item, rest)] : [];
  }
  const attribute = shape.kind === 'object' ? shape.attributes[key] : undefined;
  if (attribute === undefined) return [];
  return [{ attributeName: terraformName(key, attribute) }, ...stepsOf(attribute.shape, rest)];
}
