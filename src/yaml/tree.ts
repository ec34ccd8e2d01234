// Turns a YAML document into a tree of values with their lines. Aliases and merge keys are resolved here, and a value
// keeps the text that it was typed as, so that `007` can be a name.

import {
  type Alias,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  type ParsedNode,
  type Scalar,
  type YAMLMap,
} from 'yaml';
import { hasBadBytes, notUtf8 } from './bad-bytes.ts';
import type { ParsedYaml } from './syntax.ts';

/** The types of a plain value in YAML's core schema. */
export type Plain = string | number | boolean | null;

export interface Entry {
  readonly line: number;
  readonly value: Value;
}

/** `size` counts the values in it, with aliases expanded. */
export type Value = { readonly size: number } & (
  | { readonly kind: 'scalar'; readonly plain: Plain; readonly typed: string; isQuoted: boolean }
  | { readonly kind: 'list'; readonly items: readonly Entry[] }
  | { readonly kind: 'map'; readonly entries: ReadonlyMap<string, Entry> }
);

export const nothing: Value = { kind: 'scalar', plain: null, typed: '', isQuoted: false, size: 1 };

/** A few lines of aliases can stand for billions of values ("billion laughs"). */
const maxAliasedValues = 1_000_000;

export const keyPath = (parent: string, key: string): string =>
  parent === '' ? key : `${parent}.${key}`;

/** Builds the trees of one file, and adds their problems to those of `yaml`. */
export class TreeBuilder {
  readonly #yaml: ParsedYaml;
  /** Null while the anchor's own value is being built. */
  readonly #anchors = new Map<string, Value | null>();
  #aliasedValues = 0;
  #isUsable = true;

  constructor(yaml: ParsedYaml) {
    this.#yaml = yaml;
  }

  /** Returns null if an alias of the document cannot be resolved. */
  build(root: ParsedNode): Entry | null {
    this.#anchors.clear();
    this.#isUsable = true;
    const entry = this.#entry(root, '');
    return this.#isUsable ? entry : null;
  }

  #entry(node: ParsedNode, key: string): Entry {
    return { line: this.#lineOf(node), value: this.#value(node, key) };
  }

  #value(node: ParsedNode | null, key: string): Value {
    if (node === null) return nothing;
    if (isAlias(node)) return this.#alias(node);
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, null);
    let value: Value;
    if (isMap(node)) value = this.#map(node, key);
    else if (isSeq(node)) {
      const items = node.items.map((item, index) => this.#entry(item, `${key}[${index}]`));
      value = { kind: 'list', items, size: sizeOf(items) };
    } else value = this.#scalar(node);
    if (node.anchor !== undefined) this.#anchors.set(node.anchor, value);
    return value;
  }

  #scalar({ value, source, type, range }: Scalar.Parsed): Value {
    if (hasBadBytes(source)) {
      const first = this.#yaml.lineAt(range[0]);
      const lines = this.#yaml.text.slice(range[0], range[1]).split('\n');
      const line = first + Math.max(0, lines.findIndex(hasBadBytes));
      this.#report(line, '', notUtf8);
    }
    // Explicit tags and YAML 1.1 have more types, such as dates, which no key takes.
    const isPlain = value === null || ['number', 'boolean'].includes(typeof value);
    const plain = isPlain ? (value as Plain) : source;
    return { kind: 'scalar', plain, typed: source, isQuoted: type !== 'PLAIN', size: 1 };
  }

  #map(node: YAMLMap.Parsed, path: string): Value {
    const entries = new Map<string, Entry>();
    const merged: Entry[] = [];
    for (const pair of node.items) {
      const { line, value: key } = this.#entry(pair.key, path);
      if (key.kind !== 'scalar') {
        const why = isMap(pair.key) ? '; is {{ ... }} left from a template?' : '';
        this.#report(line, path, `expected a text key, found a ${key.kind}${why}`);
        continue;
      }
      const inner = keyPath(path, key.typed);
      const value = this.#value(pair.value, inner);
      const earlier = entries.get(key.typed);
      if (key.typed === '<<' && !key.isQuoted) {
        merged.push(...(value.kind === 'list' ? value.items : [{ line, value }]));
      } else if (earlier === undefined) entries.set(key.typed, { line, value });
      else this.#report(line, inner, `duplicate key; the first is on line ${earlier.line}`);
    }
    // A map's own keys win, then those of the earlier merge (https://yaml.org/type/merge.html).
    for (const { line, value } of merged) {
      if (value.kind === 'map') {
        for (const [key, entry] of value.entries) if (!entries.has(key)) entries.set(key, entry);
      } else if (this.#isUsable) {
        this.#report(line, keyPath(path, '<<'), 'expected the alias of a map, such as *defaults');
      }
    }
    return { kind: 'map', entries, size: sizeOf([...entries.values()]) };
  }

  #alias(alias: Alias.Parsed): Value {
    const { source: name } = alias;
    const refuse = (message: string | null): Value => {
      if (message !== null) this.#report(this.#lineOf(alias), '', message);
      this.#isUsable = false;
      return nothing;
    };
    const value = this.#anchors.get(name);
    if (value === null) return refuse(`invalid YAML: the alias *${name} is inside its own anchor`);
    if (value === undefined) {
      const where = this.#yaml.documents.length > 1 ? ' in the same document' : '';
      return refuse(`invalid YAML: the alias *${name} has no anchor &${name} above it${where}`);
    }
    if (this.#aliasedValues > maxAliasedValues) return refuse(null);
    this.#aliasedValues += value.size;
    if (this.#aliasedValues <= maxAliasedValues) return value;
    return refuse(
      `too many aliases: they may repeat ${maxAliasedValues} values, and anchors in anchors multiply`,
    );
  }

  #lineOf(node: ParsedNode): number {
    return this.#yaml.lineAt(node.range[0]);
  }

  #report(line: number, key: string, message: string): void {
    this.#yaml.problems.push({ line, key, message });
  }
}

function sizeOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { value }) => sum + value.size, 1);
}

/** Whether a document has no content, like the one after a closing `---`. */
export function isBlank(root: ParsedNode): boolean {
  return isScalar(root) && root.value === null;
}
