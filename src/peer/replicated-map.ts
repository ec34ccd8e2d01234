// One host's replica of a last-writer-wins map: its entries in memory, and their file. Entries are merged one by one, so
// hosts that exchange them converge, in whatever order they arrive. Its users bring their formats and their messages.

import { Mutex } from '../model/primitives/mutex.ts';

type Entries<Entry> = ReadonlyMap<string, Entry>;

export interface MergeRules<Entry> {
  idOf(entry: Entry): string;
  /** A total order, so that all hosts choose the same entry. */
  wins(one: Entry, other: Entry): boolean;
}

/** Returns `entries` itself if nothing is new. */
export function merged<Entry>(
  rules: MergeRules<Entry>,
  entries: Entries<Entry>,
  received: Iterable<Entry>,
): Entries<Entry> {
  let next: Map<string, Entry> | null = null;
  for (const entry of received) {
    const known = (next ?? entries).get(rules.idOf(entry));
    if (known !== undefined && !rules.wins(entry, known)) continue;
    next ??= new Map(entries);
    next.set(rules.idOf(entry), entry);
  }
  return next ?? entries;
}

interface Owner<Entry> extends MergeRules<Entry> {
  write(entries: Entries<Entry>): Promise<void>;
  onChange(): void;
  /** Called after `onChange`, for each entry that has given way to another. */
  onReplaced(before: Entry, after: Entry): void;
}

export class ReplicatedMap<Entry> {
  readonly #owner: Owner<Entry>;
  #entries: Entries<Entry> = new Map();
  #inFile = this.#entries;
  readonly #writes = new Mutex();

  constructor(owner: Owner<Entry>) {
    this.#owner = owner;
  }

  get entries(): Entries<Entry> {
    return this.#entries;
  }

  /** Takes the content of the file, before any change. */
  load(entries: Entries<Entry>): void {
    this.#entries = entries;
    this.#inFile = entries;
  }

  /** Entries of other hosts take effect at once, even if this host cannot save them: the others act on them. */
  receive(received: Iterable<Entry>): void {
    this.adopt(merged(this.#owner, this.#entries, received));
  }

  adopt(entries: Entries<Entry>): void {
    if (entries === this.#entries) return;
    const previous = this.#entries;
    this.#entries = entries;
    this.#owner.onChange();
    for (const [id, before] of previous) {
      const after = entries.get(id) ?? before;
      if (after !== before) this.#owner.onReplaced(before, after);
    }
  }

  /** Adds an entry of this host, which takes effect only when it is durable. */
  add(make: (entries: Entries<Entry>) => Entry): Promise<Entry> {
    return this.#writes.run(async () => {
      const before = this.#entries;
      const entry = make(before);
      const next = merged(this.#owner, before, [entry]);
      await this.#write(next);
      if (this.#entries === before) this.adopt(next);
      else this.receive([entry]); // other entries have arrived meanwhile
      return entry;
    });
  }

  /** Resolves, with whether it had to write, when all that has taken effect is durable. */
  save(): Promise<boolean> {
    return this.#writes.run(() => this.#write(this.#entries));
  }

  async #write(entries: Entries<Entry>): Promise<boolean> {
    if (entries === this.#inFile) return false;
    await this.#owner.write(entries);
    this.#inFile = entries;
    return true;
  }
}
