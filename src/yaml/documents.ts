// The entry to the reader: from the text of a YAML file to the places of its documents.

import { type Document, isScalar, visit } from 'yaml';
import { type Findings, Place } from './place.ts';
import { InvalidFile, maxProblems, type Problem, problemText } from './problems.ts';
import { nestedTooDeeply, parseYaml } from './syntax.ts';
import { isBlank, TreeBuilder } from './tree.ts';

export class YamlFile {
  /** The documents that have content and can be read. */
  readonly documents: readonly Place[];
  readonly #notes: Problem[] = [];
  readonly #name: string | null;
  readonly #problems: Problem[];

  /** `name` is null for a text that has none. Throws InvalidFile if no document can be read. */
  constructor(text: string, name: string | null) {
    this.#name = name;
    try {
      const yaml = parseYaml(text);
      const builder = new TreeBuilder(yaml);
      this.#problems = yaml.problems;
      this.documents = yaml.documents.flatMap(({ contents }) => {
        const root = contents === null || isBlank(contents) ? null : builder.build(contents);
        return root === null ? [] : [new Place(this.#findings(), root)];
      });
    } catch (error) {
      // Parser and builder descend recursively, so deep nesting overflows the stack.
      if (!(error instanceof RangeError)) throw error;
      throw new InvalidFile(name, [{ line: 1, key: '', message: nestedTooDeeply }]);
    }
    if (this.documents.length > 0) return;
    this.assertValid();
    throw new InvalidFile(name, [{ line: 1, key: '', message: 'the file is empty' }]);
  }

  /** The root of a file that must have one document. */
  onlyDocument(): Place {
    this.documents[1]?.report('a second YAML document begins here; only one is allowed');
    return this.documents[0] as Place;
  }

  /** Throws InvalidFile with all problems that were reported, if there are any. */
  assertValid(): void {
    if (this.#problems.length > 0) throw new InvalidFile(this.#name, this.#problems);
  }

  /** Remarks on valid values, each with its line. */
  notes(): string[] {
    return this.#notes.map((note) => problemText(this.#name, note));
  }

  #findings(): Findings {
    const add = (problem: Problem): void => {
      if (this.#problems.push(problem) >= maxProblems) this.assertValid();
    };
    return { add, notes: this.#notes, rejected: new Set(), faulty: new Set() };
  }
}

/** A number that is written back as it was typed: the name `007` must not become `7`. */
class TypedNumber {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

/** Returns the only document of a valid file, with its comments, to be changed and written back. */
export function editableDocument(text: string): Document {
  const { documents } = parseYaml(text);
  const document = documents.find(({ contents }) => contents !== null && !isBlank(contents));
  if (document === undefined) throw new Error('the file has no document');
  document.schema.tags.unshift({
    tag: '!typed',
    default: true,
    identify: (value) => value instanceof TypedNumber,
    resolve: (text) => text,
    stringify: ({ value }) => (value as TypedNumber).text,
  });
  visit(document, (_key, node) => {
    if (isScalar(node) && typeof node.value === 'number' && node.tag === undefined) {
      node.value = new TypedNumber(node.source ?? String(node.value));
    }
  });
  return document;
}
