// Validates the YAML of a host's configuration. An error is reported with its line, its key, what was expected and
// what was found.

import { Errors } from 'typebox/value';
import { isMap, isNode, isScalar, isSeq, LineCounter, parseDocument } from 'yaml';
import { HoldfastError } from '../model/errors.ts';
import { type ConfigSettings, configSchema } from './config-schema.ts';

export type Path = readonly (string | number)[];
/** Records an error at a key. */
export type Complain = (path: Path, problem: string) => void;

/** Parses and validates the text, then calls `interpret`, which may record more errors. Throws `bad-request` with one
 * line per error. */
export function checkConfig<Config>(
  text: string,
  file: string,
  interpret: (settings: ConfigSettings, complain: Complain) => Config,
): Config {
  const lines = new LineCounter();
  const document = parseDocument(text, { lineCounter: lines, prettyErrors: false });
  const problems: { line: number; text: string }[] = [];
  for (const error of document.errors) {
    problems.push({ line: lines.linePos(error.pos[0]).line, text: error.message });
  }
  refuse(file, problems);

  const complain: Complain = (path, problem) => {
    const key = path.length === 0 ? '' : `${path.join('.')}: `;
    problems.push({ line: lineOf(path), text: `${key}${problem}` });
  };
  /** Returns the line of the key, or of the closest enclosing key that exists. */
  function lineOf(path: Path): number {
    let node: unknown = document.contents;
    let line = 1;
    for (const part of path) {
      if (isSeq(node)) {
        node = node.items[Number(part)];
        if (isNode(node) && node.range) line = lines.linePos(node.range[0]).line;
        continue;
      }
      if (!isMap(node)) break;
      const pair = node.items.find(
        ({ key }) => isScalar(key) && String(key.value) === String(part),
      );
      if (pair === undefined) break;
      if (isScalar(pair.key) && pair.key.range) line = lines.linePos(pair.key.range[0]).line;
      node = pair.value;
    }
    return line;
  }

  let settings: unknown;
  try {
    settings = document.toJS();
  } catch (error) {
    complain([], error instanceof Error ? error.message : String(error)); // such as too many YAML aliases
    refuse(file, problems);
  }
  checkShape(settings, complain);
  refuse(file, problems);
  const config = interpret(settings as ConfigSettings, complain);
  refuse(file, problems);
  return config;
}

function refuse(file: string, problems: { line: number; text: string }[]): void {
  if (problems.length === 0) return;
  problems.sort((a, b) => a.line - b.line);
  const report = problems.map(({ line, text }) => `${file}:${line}: ${text}`).join('\n');
  throw new HoldfastError('bad-request', report);
}

/** Records one error for each key that violates the schema. */
function checkShape(settings: unknown, complain: Complain): void {
  const seen = new Set<string>();
  const report = (path: Path, problem: string) => {
    if (seen.has(path.join('/'))) return;
    seen.add(path.join('/'));
    complain(path, problem);
  };
  for (const error of Errors(configSchema, settings)) {
    const path = error.instancePath.split('/').slice(1).map(unescapePointer);
    if (error.keyword === 'additionalProperties') continue; // reported for the property itself
    if (error.keyword === 'required') {
      for (const key of error.params.requiredProperties) {
        report([...path, key], `is missing; expected ${expectedAt([...path, key])}`);
      }
    } else if (error.keyword === 'boolean') {
      report(path, `unknown key; expected ${expectedAt(path.slice(0, -1))}`);
    } else {
      report(
        path,
        `expected ${expectedAt(path)}, found ${JSON.stringify(valueAt(settings, path))}`,
      );
    }
  }
}

function unescapePointer(part: string): string {
  return part.replaceAll('~1', '/').replaceAll('~0', '~');
}

interface SchemaNode {
  readonly description?: string;
  readonly properties?: Readonly<Record<string, SchemaNode>>;
  readonly patternProperties?: Readonly<Record<string, SchemaNode>>;
  readonly items?: SchemaNode;
}

function expectedAt(path: Path): string {
  let node: SchemaNode | undefined = configSchema as SchemaNode;
  for (const key of path) {
    node =
      node?.properties?.[key] ?? node?.items ?? Object.values(node?.patternProperties ?? {})[0];
  }
  return node?.description ?? 'another value';
}

function valueAt(value: unknown, path: Path): unknown {
  return path.reduce<unknown>((at, key) => (at as Record<string, unknown> | null)?.[key], value);
}
