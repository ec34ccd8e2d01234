// This host's copy of the cluster settings: the entries in memory, and their file.

import type { HostId } from '../../model/ids.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { SmallFile } from '../../ports/small-file.ts';
import type { MemberList } from '../members.ts';
import {
  type Entries,
  type Entry,
  formatSettingsFile,
  merged,
  parseSettingsFile,
  type SettingsFile,
} from './entries.ts';

export interface LocalCopyOptions {
  readonly file: SmallFile;
  /** What `loadSettings` found in the file. */
  readonly loaded: SettingsFile;
  readonly members: Pick<MemberList, 'list' | 'removed'>;
  readonly clock: Pick<Clock, 'wallTime'>;
}

/** A file that cannot be read counts as empty and incomplete. */
export async function loadSettings(file: SmallFile, log: Log): Promise<SettingsFile> {
  const empty: SettingsFile = { entries: new Map(), incomplete: false };
  const loaded = await file.read().then(
    (text) => (text === null ? empty : parseSettingsFile(text)),
    () => null,
  );
  if (loaded !== null && !loaded.incomplete) return loaded;
  log.error('the settings file is damaged; restoring it from the other hosts');
  return loaded ?? { ...empty, incomplete: true };
}

export class LocalCopy {
  readonly #options: LocalCopyOptions;
  readonly #onChange: () => void;
  #current: SettingsFile;
  #inFile: SettingsFile;
  #writes: Promise<unknown> = Promise.resolve();

  constructor(options: LocalCopyOptions, onChange: () => void) {
    this.#options = options;
    this.#onChange = onChange;
    this.#current = options.loaded;
    this.#inFile = options.loaded;
  }

  get entries(): Entries {
    return this.#current.entries;
  }

  get isIncomplete(): boolean {
    return this.#current.incomplete;
  }

  /** Null if the host is not a member. */
  installationOf(host: string): number | null {
    const member = this.#options.members.list().find(({ name }) => name === host);
    return member === undefined ? null : (member.installation ?? 1);
  }

  /** Entries of other hosts take effect at once, even if this host cannot save them: the others act on them.
   * `isComplete`: they are all that an undamaged host has and this one lacks. */
  receive(received: readonly Entry[], isComplete = false): void {
    const live = received.filter((entry) => !this.#isObsolete(entry));
    this.#adopt(merged(this.entries, live), this.isIncomplete && !isComplete);
  }

  dropObsolete(): void {
    const live = [...this.entries].filter(([, entry]) => !this.#isObsolete(entry));
    if (live.length < this.entries.size) this.#adopt(new Map(live), this.isIncomplete);
  }

  /** Adds an entry of this host, which takes effect only when it is durable. */
  add(make: (entries: Entries) => Entry): Promise<Entry> {
    return this.#inTurn(async () => {
      const entry = make(this.entries);
      const before = this.#current;
      const next = { ...before, entries: merged(before.entries, [entry]) };
      await this.#write(next);
      // Other entries may have arrived meanwhile.
      const entries = this.#current === before ? next.entries : merged(this.entries, [entry]);
      this.#adopt(entries, this.isIncomplete);
      return entry;
    });
  }

  /** Resolves when all that has taken effect is durable. */
  save(): Promise<void> {
    return this.#inTurn(() => this.#write(this.#current));
  }

  #isObsolete(entry: Entry): boolean {
    const { expiresAt } = entry;
    const isExpired = expiresAt !== undefined && this.#options.clock.wallTime() >= expiresAt;
    return isExpired || this.#isOfFormerHost(entry);
  }

  /** A host that is not known here may have just joined, so its entries are kept. */
  #isOfFormerHost({ key, installation }: Entry): boolean {
    if (installation === undefined) return false;
    const present = this.installationOf(key);
    if (present !== null) return installation < present;
    const removed = this.#options.members.removed().find(({ name }) => name === (key as HostId));
    return removed !== undefined && installation <= (removed.installation ?? 1);
  }

  #adopt(entries: Entries, incomplete: boolean): void {
    if (entries === this.entries && incomplete === this.isIncomplete) return;
    this.#current = { entries, incomplete };
    this.#onChange();
  }

  async #write(next: SettingsFile): Promise<void> {
    const { entries, incomplete } = this.#inFile;
    if (next.entries === entries && next.incomplete === incomplete) return;
    await this.#options.file.write(formatSettingsFile(next));
    this.#inFile = next;
  }

  #inTurn<T>(step: () => Promise<T>): Promise<T> {
    const result = this.#writes.then(step);
    this.#writes = result.catch(() => undefined);
    return result;
  }
}
