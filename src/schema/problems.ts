// Turns schema validation errors into sentences: which key, what was found, what was expected. The expectation is the
// schema's `description`, because `must match pattern "^[a-z..."` helps nobody.

import type { TSchema } from 'typebox';
import { Compile, type Validator } from 'typebox/compile';
import { Settings } from 'typebox/system';

// By default TypeBox reports eight errors, and all eight may be of the kinds that are filtered out here.
Settings.Set({ maxErrors: 1000 });
/** Finding errors takes 2 us per part of a value, and blocks the disk I/O of this host's guests meanwhile. */
const maxParts = 20_000;

export interface Problem {
  /** Path from the value's root to the key, so that a caller can find its line in a file. */
  readonly path: readonly string[];
  readonly text: string;
  /** The same for a form, which shows the key and its value itself. */
  readonly rule?: string;
}

/** For a reader who writes requests in another language than JSON. */
export interface Wording {
  readonly keyOf: (path: readonly string[]) => string;
  /** A problem does not repeat such a value. */
  readonly isSecret?: (path: readonly string[]) => boolean;
}

export type Check = (value: unknown) => Problem[];

/** Turns a schema into a check; no problems means that the value is valid. It is compiled at its first use, because a
 * daemon makes hundreds at its start, while its guests wait. */
export function compileCheck(schema: TSchema, wording: Wording = { keyOf: formatPath }): Check {
  let compiled: Validator | undefined;
  return (value) => {
    compiled ??= Compile(schema);
    if (compiled.Check(value)) return [];
    if (hasMoreParts(value, maxParts))
      return [{ path: [], text: 'the value is invalid, and too large to locate the error' }];
    const problems = (compiled.Errors(value) as readonly SchemaError[])
      // Inside a union every branch has errors; the union's own error says it all. Each unknown key has an error of its
      // own (`boolean`); the object's error for them comes last, or not at all.
      .filter(
        (one) => !one.schemaPath.includes('/anyOf/') && one.keyword !== 'additionalProperties',
      )
      // A mistyped key usually causes the missing one, so unknown keys come first.
      .sort((a, b) => Number(b.keyword === 'boolean') - Number(a.keyword === 'boolean'))
      .flatMap((error) => explain(schema, value, error, wording));
    return problems.length > 0 ? problems : [{ path: [], text: 'the value is invalid' }];
  };
}

/** Whether `value` has more than `most` parts, itself included. */
function hasMoreParts(value: unknown, most: number): boolean {
  const open = [value];
  let count = 1;
  while (open.length > 0) {
    const part = open.pop();
    if (typeof part !== 'object' || part === null) continue;
    const parts = Array.isArray(part) ? part : Object.values(part);
    count += parts.length;
    if (count > most) return true;
    for (const one of parts) open.push(one);
  }
  return false;
}

/** One line for at most three problems. */
export function problemsText(problems: readonly Problem[]): string {
  const shown = problems.slice(0, 3).map((problem) => problem.text);
  const more = problems.length - shown.length;
  return shown.join('; ') + (more > 0 ? `; and ${more} more` : '');
}

/** `disks[0].sizeBytes` for `['disks', '0', 'sizeBytes']`. */
export function formatPath(path: readonly string[]): string {
  return path.reduce(
    (text, step) =>
      /^\d+$/.test(step) ? `${text}[${step}]` : text === '' ? step : `${text}.${step}`,
    '',
  );
}

interface SchemaError {
  readonly keyword: string;
  readonly schemaPath: string;
  readonly instancePath: string;
  readonly params: Readonly<Record<string, unknown>>;
  readonly message: string;
}

type Node = Readonly<Record<string, unknown>>;

function explain(schema: TSchema, value: unknown, error: SchemaError, wording: Wording): Problem[] {
  const { keyOf, isSecret } = wording;
  const path = steps(error.instancePath);
  const node = schemaAt(schema as Node, path);
  if (error.keyword === 'boolean') {
    const around = schemaAt(schema as Node, path.slice(0, -1));
    const known = Object.keys((around?.['properties'] as Node | undefined) ?? {});
    const expected = known.length === 0 ? 'no keys' : `one of ${known.join(', ')}`;
    return [{ path, text: `unknown key \`${keyOf(path)}\`: expected ${expected}` }];
  }
  if (error.keyword === 'required') {
    const missing = (error.params['requiredProperties'] as string[] | undefined) ?? [];
    return missing.map((key) => {
      const own = [...path, key];
      const rule = `expected ${expectation(schemaAt(schema as Node, own), 'a value')}`;
      return { path: own, text: `missing key \`${keyOf(own)}\`: ${rule}`, rule };
    });
  }
  const inner = error.keyword === 'anyOf' ? problemsInObject(node, value, path, wording) : [];
  if (inner.length > 0) return inner;
  const key = path.length === 0 ? 'the value' : `\`${keyOf(path)}\``;
  const isPlain = node !== null && ['type', 'minimum', 'maximum'].includes(error.keyword);
  const otherwise = isPlain ? plainExpectation(node) : asExpectation(error.message);
  const rule = `expected ${expectation(node, otherwise)}`;
  const found = isSecret?.(path) ? 'wrong' : show(valueAt(value, path));
  return [{ path, text: `${key} is ${found}: ${rule}`, rule }];
}

/** In "an object, or null", the error of the union does not say which key of a given object is wrong. */
function problemsInObject(
  union: Node | null,
  root: unknown,
  path: readonly string[],
  { keyOf, isSecret }: Wording,
): Problem[] {
  const [object, other, ...more] = (union?.['anyOf'] ?? []) as readonly Node[];
  const value = valueAt(root, path);
  const isObject = typeof value === 'object' && !Array.isArray(value);
  if (!isObject || object?.['type'] !== 'object' || other?.['type'] !== 'null' || more[0])
    return [];
  const whole = (inner: readonly string[]) => [...path, ...inner];
  const check = compileCheck(object, {
    keyOf: (inner) => keyOf(whole(inner)),
    isSecret: (inner) => isSecret?.(whole(inner)) === true,
  });
  return check(value).map((problem) => ({ ...problem, path: whole(problem.path) }));
}

/** TypeBox says "must not have more than 200 characters". */
function asExpectation(said: string): string {
  return said
    .replace(/^must be /, '')
    .replace(/^must not have more than /, 'at most ')
    .replace(/^must not have fewer than /, 'at least ')
    .replace(/^must /, 'a value that must ');
}

function expectation(node: Node | null, otherwise: string): string {
  const description = node?.['description'];
  if (typeof description === 'string') return description;
  const branches = node?.['anyOf'] as readonly Node[] | undefined;
  if (branches !== undefined)
    return [...new Set(branches.map((it) => expectation(it, plainExpectation(it))))].join(', or ');
  return node?.['type'] === 'object' ? 'keys and values' : otherwise;
}

const typeNames: Readonly<Record<string, string>> = {
  string: 'a text',
  integer: 'a whole number',
  number: 'a number',
  boolean: 'true or false',
  array: 'a list',
};

/** For a schema without a description. */
function plainExpectation({ type, minimum, maximum, enum: values, const: only }: Node): string {
  if (only !== undefined || Array.isArray(values)) return [values ?? only].flat().join(', ');
  const from = minimum === undefined ? '' : ` from ${minimum as number}`;
  const to = maximum === undefined ? '' : ` up to ${maximum as number}`;
  return `${typeNames[type as string] ?? (type as string)}${from}${to}`;
}

function steps(pointer: string): string[] {
  return pointer
    .split('/')
    .slice(1)
    .map((step) => step.replaceAll('~1', '/').replaceAll('~0', '~'));
}

function schemaAt(schema: Node, path: readonly string[]): Node | null {
  let node: Node | undefined = schema;
  for (const step of path) {
    const properties = node?.['properties'] as Readonly<Record<string, Node>> | undefined;
    // A record has one schema for all its keys.
    const patterns = node?.['patternProperties'] as Readonly<Record<string, Node>> | undefined;
    node =
      properties?.[step] ??
      Object.values(patterns ?? {})[0] ??
      (node?.['items'] as Node | undefined);
  }
  return node ?? null;
}

function valueAt(value: unknown, path: readonly string[]): unknown {
  return path.reduce<unknown>(
    (inner, step) =>
      typeof inner === 'object' && inner !== null ? (inner as Node)[step] : undefined,
    value,
  );
}

function show(value: unknown): string {
  if (value === undefined) return 'missing';
  const text = JSON.stringify(value);
  return text.length > 60 ? `${text.slice(0, 57)}...` : text;
}
