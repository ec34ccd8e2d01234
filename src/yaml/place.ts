// A place is a value in a file with its position for error messages: the line, and the key path (`steps[3].partition`).
// Reading continues after a problem, so that all problems are reported at once.

import { missingColon, type Problem, shortened } from './problems.ts';
import { type Entry, keyPath, nothing, type Plain, type Value } from './tree.ts';

/** What all places of one document share. */
export interface Findings {
  /** Throws InvalidFile when the file has too many problems to go on. */
  add(problem: Problem): void;
  /** Remarks on values that are valid. */
  readonly notes: Problem[];
  /** The keys that `reject` was called for. */
  readonly rejected: Set<string>;
  /** The keys with a problem at or below them. */
  readonly faulty: Set<string>;
}

export class Place {
  readonly key: string;
  readonly line: number;
  readonly #value: Value;
  readonly #findings: Findings;
  /** The keys from the document's root to here. */
  readonly #trail: readonly string[];

  constructor(findings: Findings, { line, value }: Entry, trail: readonly string[] = ['']) {
    this.key = trail.at(-1) as string;
    this.line = line;
    this.#value = value;
    this.#findings = findings;
    this.#trail = trail;
  }

  /** Returns undefined, so that a reader of a bad value can return the result. */
  report(message: string): undefined {
    const { rejected, faulty } = this.#findings;
    if (this.#trail.some((key) => rejected.has(key))) return undefined;
    this.#findings.add({ line: this.line, key: this.key, message });
    for (const key of this.#trail) faulty.add(key);
    return undefined;
  }

  /** Drops later problems at and below this place, which would only follow from the one that it has. */
  reject(): void {
    this.#findings.rejected.add(this.key);
  }

  note(message: string): void {
    this.#findings.notes.push({ line: this.line, key: this.key, message });
  }

  expected(what: string, cause: string | null = this.#likelyCause()): undefined {
    const why = cause === null ? '' : `: ${cause}`;
    return this.report(`expected ${what}, found ${this.describe()}${why}`);
  }

  /** Whether a problem was reported at or below this place. */
  get isFaulty(): boolean {
    return this.#findings.faulty.has(this.key);
  }

  get isMap(): boolean {
    return this.#value.kind === 'map';
  }

  /** Whether nothing follows the key, as when all entries below it are commented out. */
  get isEmpty(): boolean {
    return this.scalar() === null;
  }

  get isQuoted(): boolean {
    return this.#value.kind === 'scalar' && this.#value.isQuoted;
  }

  describe(): string {
    const value = this.#value;
    if (value.kind !== 'scalar') return `a ${value.kind}`;
    if (value.plain === null) return 'nothing';
    return shortened(
      typeof value.plain === 'string' ? JSON.stringify(value.plain) : value.typed,
      80,
    );
  }

  /** Undefined if the value is a map or a list. */
  scalar(): Plain | undefined {
    return this.#value.kind === 'scalar' ? this.#value.plain : undefined;
  }

  /** A string, or a number as it was typed. Not `true` or `false`: `cdrom: false` does not name a file. */
  text(): string | undefined {
    const value = this.#value;
    if (value.kind !== 'scalar' || value.plain === null) return undefined;
    return typeof value.plain === 'boolean' ? undefined : value.typed;
  }

  /** A number, also in quotes, as templates write it. */
  number(): number | undefined {
    const value = this.scalar();
    if (typeof value === 'number') return value + 0; // turns YAML's -0 into 0
    return typeof value === 'string' && /^-?\d+(\.\d+)?$/.test(value) ? Number(value) : undefined;
  }

  /** The entries of a list; null if the value is not a list. */
  items(): Place[] | null {
    if (this.#value.kind !== 'list') return null;
    return this.#value.items.map((item, index) => this.#inner(item, `${this.key}[${index}]`));
  }

  keys(): string[] {
    return this.#value.kind === 'map' ? [...this.#value.entries.keys()] : [];
  }

  has(key: string): boolean {
    return this.#value.kind === 'map' && this.#value.entries.has(key);
  }

  /** The values of a map in the order of the file. */
  values(): ReadonlyMap<string, Place> {
    return new Map(this.keys().map((key) => [key, this.child(key)]));
  }

  /** The value of a key of this map, or an entry of this list. If it is missing, a place at which to report that. */
  child(step: string | number): Place {
    const value = this.#value;
    const missing = { line: this.line, value: nothing };
    if (typeof step === 'number') {
      // One value may stand for a list of one.
      if (step === 0 && value.kind !== 'list' && !this.isEmpty) return this;
      const item = value.kind === 'list' ? value.items[step] : undefined;
      return this.#inner(item ?? missing, `${this.key}[${step}]`);
    }
    const entry = value.kind === 'map' ? value.entries.get(step) : undefined;
    return this.#inner(entry ?? missing, keyPath(this.key, step));
  }

  at(path: readonly (string | number)[]): Place {
    return path.reduce((place: Place, step) => place.child(step), this);
  }

  #inner(entry: Entry, key: string): Place {
    return new Place(this.#findings, entry, [...this.#trail, key]);
  }

  /** Why YAML may have read the value as something else than was meant. */
  #likelyCause(): string | null {
    const value = this.#value;
    if (value.kind === 'list') {
      const address = value.items.length === 1 ? (this.child(0).text() ?? '') : '';
      return /^[0-9a-f]*:[0-9a-f]*:[0-9a-f:.]*$/i.test(address)
        ? `quote the address: "[${address}]"`
        : null;
    }
    if (value.kind === 'map' || value.isQuoted) return null;
    if (value.typed === '~') return 'YAML reads ~ as nothing; the home directory is ~/';
    return missingColon(value.typed);
  }
}
