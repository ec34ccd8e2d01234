// `segmented-file`: every master writes its own segment, which is stored on its own host and so is always accessible to
// it. All segments together are the file, and every host reads the copies that reached it. No write is ever refused.
// The price is paid when partitions heal: segments may conflict, and only their authors' wall clocks are left to
// decide.
//
// Each entry carries a version vector of what its author had seen of the other segments. An entry that another author
// has seen and replaced is obsolete. Of two concurrent entries, the later one wins.

import type { HaOptions } from '../../ha/options.ts';
import { HoldfastError } from '../../model/errors.ts';
import { type ProtectionState, readProtection } from '../../model/ha/protection.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { append } from '../../model/primitives/multimap.ts';
import { fileService, HiddenVm, segmentName } from './hidden-vms.ts';
import {
  assertNewer,
  Differences,
  newest,
  type ProtectionFile,
  type States,
} from './protection-file.ts';
import type { Shared } from './shared.ts';

interface Entry {
  readonly host: HostId;
  readonly state: ProtectionState;
  /** Time by the author's wall clock. */
  readonly atMs: number;
  /** Grows with each entry of this VM in this segment. */
  readonly number: number;
  /** For each segment, the number of the last entry that the author had seen there. */
  readonly saw: Readonly<Record<string, number>>;
}

export class SegmentedFile implements ProtectionFile {
  readonly guardsStarts = false;
  readonly vm = null;
  readonly #host: HaOptions;
  readonly #shared: Shared;
  readonly #segments = new Map<HostId, HiddenVm>();
  readonly #numbers = new Map<VmId, number>();

  constructor(host: HaOptions, shared: Shared) {
    this.#host = host;
    this.#shared = shared;
  }

  read(): States {
    const states = new Map<VmId, ProtectionState>();
    for (const [vm, entries] of this.#all()) {
      const winner = latest(unseen(entries));
      if (winner !== undefined) states.set(vm, winner.state);
    }
    return states;
  }

  async write(vm: VmId, state: ProtectionState): Promise<void> {
    const segment = this.#segment(this.#host.self).vm;
    if (segment === null) {
      throw new HoldfastError('inaccessible', `the segment of ${this.#host.self} is not known yet`);
    }
    const entries = this.#all().get(vm) ?? [];
    assertNewer(vm, latest(unseen(entries))?.state, state);
    const written = entries.find((entry) => entry.host === this.#host.self)?.number ?? 0;
    const number = Math.max(written, this.#numbers.get(vm) ?? 0) + 1;
    this.#numbers.set(vm, number);
    const saw = Object.fromEntries(entries.map((entry) => [entry.host, entry.number]));
    const value = { state: { ...state }, atMs: this.#host.clock.wallTime(), number, saw };
    await this.#host.storage.setMetadata(segment, fileService, vm, value);
  }

  switchedOff(vm: VmId, state: ProtectionState): Promise<void> {
    return this.write(vm, state);
  }

  watch(listener: (vms: readonly VmId[]) => void): void {
    const differences = new Differences();
    this.#host.storage.watchMetadata(fileService, () => {
      for (const [vm, entries] of this.#all()) this.#countConflicts(vm, entries);
      const changed = differences.since(this.read());
      if (changed.length > 0) listener(changed);
    });
  }

  #countConflicts(vm: VmId, entries: readonly Entry[]): void {
    const rivals = unseen(entries);
    const winner = latest(rivals);
    if (winner === undefined) return;
    const others = rivals.filter((entry) => contradict(entry.state, winner.state));
    if (others.length === 0) return;
    const names = rivals.map((entry) => `${entry.host}:${entry.number}`).sort();
    if (!this.#shared.isNew(`conflict ${vm} ${names.join(' ')}`)) return;
    const { counters } = this.#shared;
    counters.protectionConflicts += 1;
    // The epochs show which state is really newer, whatever the clocks say.
    if (others.some((entry) => newest(entry.state, winner.state) !== winner.state)) {
      counters.protectionUpdatesLost += 1;
    }
  }

  #all(): Map<VmId, Entry[]> {
    const all = new Map<VmId, Entry[]>();
    for (const host of this.#host.members()) {
      for (const [vm, value] of Object.entries(this.#segment(host).content())) {
        const entry = readEntry(host, value);
        if (entry === null) continue;
        append(all, vm as VmId, entry);
      }
    }
    return all;
  }

  #segment(host: HostId): HiddenVm {
    const { storage } = this.#host;
    return this.#segments.getOrInsertComputed(host, () => new HiddenVm(storage, segmentName(host)));
  }
}

function readEntry(host: HostId, value: JsonValue): Entry | null {
  const stored = value as Omit<Entry, 'host' | 'state'> & { readonly state: JsonValue };
  const state = readProtection(stored.state);
  return state === null ? null : { ...stored, state, host };
}

/** Entries that no other entry's author has seen. */
function unseen(entries: readonly Entry[]): Entry[] {
  return entries.filter((entry) =>
    entries.every((other) => other === entry || (other.saw[entry.host] ?? 0) < entry.number),
  );
}

function latest(entries: readonly Entry[]): Entry | undefined {
  return entries.toSorted((a, b) => b.atMs - a.atMs || (a.host < b.host ? -1 : 1))[0];
}

function contradict(a: ProtectionState, b: ProtectionState): boolean {
  return a.protected !== b.protected || a.epoch !== b.epoch;
}
