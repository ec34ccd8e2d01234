// The errors and warnings of one call, which Terraform shows beside the line of the configuration that they concern.

import { ApiError } from '../api/client/client.ts';
import { HoldfastError } from '../model/errors.ts';
import {
  type Attributes,
  inTerraformWords,
  type Shape,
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

export class Diagnostics {
  readonly list: Diagnostic[] = [];
  readonly #attributes: Attributes;

  constructor(attributes: Attributes) {
    this.#attributes = attributes;
  }

  error(summary: string, detail: string, path: Path = []): void {
    this.#add(1, summary, detail, path);
  }

  /** Terraform shows only the first of the warnings with one summary, so a summary names its subject. */
  warn(summary: string, detail: string, path: Path = []): void {
    this.#add(2, summary, detail, path);
  }

  failure(summary: string, error: unknown): void {
    const { message = String(error), hint = '' } = error as Partial<ApiError>;
    const path = error instanceof AttributeError ? error.path : [];
    this.error(summary, `${message}\n\n${hint}`.trim(), path);
  }

  #add(severity: 1 | 2, summary: string, detail: string, path: Path): void {
    const steps = stepsOf({ kind: 'object', attributes: this.#attributes }, path);
    const place = steps.length > 0 && { attribute: { steps } };
    this.list.push({ severity, summary, detail: inTerraformWords(detail), ...place });
  }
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
