// A scenario file as a tree of places. A place is a YAML value with its position for error messages: the line, and the
// key path (`steps[3].partition`). Parsing continues after a problem, so that all problems are reported at once.

import {
  type Alias,
  type Document,
  isAlias,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  type Node,
  parseDocument,
  visit,
  type YAMLError,
} from 'yaml';

export interface Problem {
  /** Counted from 1. */
  readonly line: number;
  /** Path in the file, such as `steps[3].partition`; empty: the file as a whole. */
  readonly key: string;
  readonly message: string;
}

/** The file is not a valid scenario. The message has one line per problem, in the order of the file. */
export class ScenarioError extends Error {
  override readonly name = 'ScenarioError';
  readonly problems: readonly Problem[];

  constructor(problems: readonly Problem[]) {
    const sorted = problems.toSorted((a, b) => a.line - b.line);
    const text = ({ line, key, message }: Problem): string =>
      `line ${line}: ${key === '' ? '' : `${key}: `}${message}`;
    super(sorted.map(text).join('\n'));
    this.problems = sorted;
  }
}

/** The types of a plain value in YAML's core schema. */
type Scalar = string | number | boolean | null;

/** What all places of one file share. */
interface SourceFile {
  readonly lines: LineCounter;
  /** The node that each alias repeats. */
  readonly targets: ReadonlyMap<unknown, Node>;
  readonly problems: Problem[];
}

/** Returns the outermost place; throws ScenarioError if the text is not one YAML document. */
export function parseSource(text: string): Place {
  const lines = new LineCounter();
  try {
    // Duplicate keys are found later, while reading, where the error can name them.
    const options = { lineCounter: lines, prettyErrors: false, uniqueKeys: false };
    const document = parseDocument(text, options);
    const problems = [...document.errors, ...document.warnings].map((error) => ({
      line: lines.linePos(error.pos[0]).line,
      key: '',
      message: yamlProblem(error),
    }));
    if (problems.length > 0) throw new ScenarioError(problems);
    const targets = findTargets(document, lines);
    const root = document.contents;
    if (root === null || (isScalar(root) && root.value === null)) {
      throw new ScenarioError([{ line: 1, key: '', message: 'the file is empty' }]);
    }
    return new Place({ lines, targets, problems: [] }, root, '', root.range?.[0] ?? 0);
  } catch (error) {
    // The YAML package descends recursively, so deep nesting overflows the stack.
    if (!(error instanceof RangeError)) throw error;
    throw new ScenarioError([{ line: 1, key: '', message: 'invalid YAML: nested too deeply' }]);
  }
}

function yamlProblem({ code, message }: YAMLError): string {
  if (code === 'MULTIPLE_DOCS') return 'a second YAML document begins here; only one is allowed';
  // The package's message is that of the error that it ran into itself.
  return `invalid YAML: ${code === 'RESOURCE_EXHAUSTION' ? 'nested too deeply' : message}`;
}

/** Refuses aliases without an anchor, and aliases that expand to far more than was written ("billion laughs"). */
function findTargets(document: Document, lines: LineCounter): SourceFile['targets'] {
  const anchors = new Map<string, Node>();
  const targets = new Map<unknown, Node>();
  const aliases: Alias[] = [];
  visit(document, {
    Node: (_key, node) => {
      if (!isAlias(node)) {
        if (node.anchor !== undefined) anchors.set(node.anchor, node);
        return;
      }
      aliases.push(node);
      const target = anchors.get(node.source);
      if (target !== undefined) targets.set(node, target);
    },
  });
  const problemAt = (alias: Alias, message: string): Problem => {
    return { line: lines.linePos(alias.range?.[0] ?? 0).line, key: '', message };
  };
  const lost = aliases.filter((alias) => !targets.has(alias));
  if (lost.length > 0) {
    const text = ({ source }: Alias) =>
      `invalid YAML: the alias *${source} has no anchor &${source} above it`;
    throw new ScenarioError(lost.map((alias) => problemAt(alias, text(alias))));
  }
  const [first] = aliases;
  if (first === undefined) return targets;
  try {
    document.toJS({ mapAsMap: true, maxAliasCount: 100 });
  } catch (error) {
    if (!(error instanceof ReferenceError)) throw error;
    const message =
      'too many aliases: an anchor may be repeated 100 times, anchors in anchors multiply';
    throw new ScenarioError([problemAt(first, message)]);
  }
  return targets;
}

export class Place {
  readonly key: string;
  readonly #file: SourceFile;
  readonly #node: unknown;
  readonly #offset: number;

  constructor(file: SourceFile, node: unknown, key: string, offset: number) {
    this.key = key;
    this.#file = file;
    this.#node = file.targets.get(node) ?? node;
    this.#offset = offset;
  }

  /** The problems of the whole file that were reported so far. */
  get problems(): readonly Problem[] {
    return this.#file.problems;
  }

  /** Returns undefined, so that a reader of a bad value can return the result. */
  report(message: string): undefined {
    const { line } = this.#file.lines.linePos(this.#offset);
    this.#file.problems.push({ line, key: this.key, message });
    return undefined;
  }

  expected(what: string): undefined {
    return this.report(`expected ${what}, found ${this.describe()}`);
  }

  describe(): string {
    if (isMap(this.#node)) return 'a map';
    if (isSeq(this.#node)) return 'a list';
    const value = this.scalar();
    if (value === null || value === undefined) return 'nothing';
    const text = typeof value === 'string' ? JSON.stringify(value) : `${value}`;
    return text.length <= 80 ? text : `${text.slice(0, 80)}...`;
  }

  /** Undefined if the value is a map or a list. */
  scalar(): Scalar | undefined {
    if (isScalar(this.#node)) return this.#node.value as Scalar;
    return this.#node === null ? null : undefined;
  }

  get isMap(): boolean {
    return isMap(this.#node);
  }

  /** The entries of a list; null if the value is not a list. */
  items(): Place[] | null {
    if (!isSeq(this.#node)) return null;
    return this.#node.items.map((item, index) =>
      this.#inner(item, `${this.key}[${index}]`, isNode(item) ? item.range?.[0] : undefined),
    );
  }

  /** The keys of a map that are text. Reports no problems. */
  keys(): string[] {
    return this.#pairs().flatMap(([key]) => (typeof key === 'string' ? [key] : []));
  }

  /** The values of a map in the order of the file. Reports duplicate keys and keys that are not text. */
  values(): ReadonlyMap<string, Place> {
    const found = new Map<string, Place>();
    for (const [key, place] of this.#pairs()) {
      if (typeof key !== 'string') this.#keyProblem(place, key);
      else if (found.has(key)) place.report('duplicate key');
      else found.set(key, place);
    }
    return found;
  }

  /** The value of a key of this map. If the key is missing, a place at which to report that. */
  child(key: string): Place {
    const pair = this.#pairs().find(([name]) => name === key);
    return pair?.[1] ?? new Place(this.#file, null, this.#path(key), this.#offset);
  }

  #pairs(): [key: unknown, value: Place][] {
    if (!isMap(this.#node)) return [];
    return this.#node.items.map(({ key, value }) => {
      const name: unknown = isScalar(key) ? key.value : key;
      const path = typeof name === 'string' ? this.#path(name) : this.key;
      return [name, this.#inner(value, path, isNode(key) ? key.range?.[0] : undefined)];
    });
  }

  #keyProblem(place: Place, key: unknown): void {
    const found = typeof key === 'number' || typeof key === 'boolean' ? `${key}` : 'something else';
    place.report(`expected a text key, found ${found}`);
  }

  #path(key: string): string {
    return this.key === '' ? key : `${this.key}.${key}`;
  }

  #inner(node: unknown, key: string, offset: number | undefined): Place {
    return new Place(this.#file, node, key, offset ?? this.#offset);
  }
}
