// This host's copy of the cluster settings: the entries in memory, and their file.

import type { HostId } from '../../model/ids.ts';
import { merged, ReplicatedMap } from '../../peer/replicated-map.ts';
import { type Clock, settledTime } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { SmallFile } from '../../ports/small-file.ts';
import { installationOf, type MemberList } from '../members.ts';
import {
  type Entry,
  formatSettingsFile,
  mergeRules,
  parseSettingsFile,
  type SettingsFile,
} from './entries.ts';

export interface LocalCopyOptions {
  readonly file: SmallFile;
  /** What `loadSettings` found in the file. */
  readonly loaded: SettingsFile;
  readonly members: Pick<MemberList, 'list' | 'removed'>;
  readonly clock: Clock;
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

export class LocalCopy extends ReplicatedMap<Entry> {
  isIncomplete: boolean;
  readonly #options: LocalCopyOptions;

  constructor(
    options: LocalCopyOptions,
    onChange: () => void,
    onReplaced: (before: Entry, after: Entry) => void = () => {},
  ) {
    super({
      ...mergeRules,
      onChange,
      onReplaced,
      write: (entries) =>
        options.file.write(formatSettingsFile({ entries, incomplete: this.isIncomplete })),
    });
    this.#options = options;
    this.isIncomplete = options.loaded.incomplete;
    this.load(options.loaded.entries);
  }

  /** `isComplete`: they are all that an undamaged host has and this one lacks. */
  override receive(received: readonly Entry[], isComplete = false): void {
    const live = received.filter((entry) => !this.#isObsolete(entry));
    if (!this.isIncomplete || !isComplete) return super.receive(live);
    this.isIncomplete = false;
    this.adopt(new Map(merged(mergeRules, this.entries, live))); // a new map, so that the file is rewritten
  }

  dropObsolete(): void {
    const live = [...this.entries].filter(([, entry]) => !this.#isObsolete(entry));
    if (live.length < this.entries.size) this.adopt(new Map(live));
  }

  #isObsolete(entry: Entry): boolean {
    const { expiresAt } = entry;
    const isExpired = expiresAt !== undefined && settledTime(this.#options.clock) >= expiresAt;
    return isExpired || this.#isOfFormerHost(entry);
  }

  /** A host that is not known here may have just joined, so its entries are kept. */
  #isOfFormerHost({ key, installation }: Entry): boolean {
    if (installation === undefined) return false;
    const present = installationOf(this.#options.members, key);
    if (present !== null) return installation < present;
    const removed = this.#options.members.removed().find(({ name }) => name === (key as HostId));
    return removed !== undefined && installation <= (removed.installation ?? 1);
  }
}
