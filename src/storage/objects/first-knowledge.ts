// What a new daemon does not know yet. Its directory begins with the records that its own voter knows to be committed. It
// lacks those whose commit a crash has left unmarked, until the finisher has run, and all others until it has compared
// directories. Meanwhile a VM that is missing from the directory may well exist.

import type { HostId, VmId } from '../../model/ids.ts';
import { isQuorum, type NamespaceRecord, type ObjectRecord } from '../../model/record.ts';
import { namesText } from '../../model/text/names-text.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import type { DirectorySync } from '../directory/sync.ts';
import type { Heartbeats } from '../lock/heartbeat.ts';
import type { Registers } from '../register/registers.ts';

/** A record that cannot be finished, or a comparison that keeps failing, must not keep the API from its users. */
const maxLearningMs = 30_000;
const idPattern = /^[0-9a-f]{32}$/;

interface FirstKnowledgeOptions
  extends Pick<
    DirectoryParts,
    'self' | 'clock' | 'timings' | 'directory' | 'isReachable' | 'members'
  > {
  readonly registers: Pick<Registers, 'undecided'>;
  readonly sync: Pick<DirectorySync, 'hasCompared'>;
  readonly heartbeats: Pick<Heartbeats, 'isReachable'>;
  readonly topology: { readonly isFar: (host: HostId) => boolean };
}

export class FirstKnowledge {
  readonly #options: FirstKnowledgeOptions;
  #undecided: readonly ObjectRecord[];
  #startedAtMs: number | null = null;
  #hasLearned = false;

  constructor(options: FirstKnowledgeOptions) {
    this.#options = options;
    this.#undecided = options.registers.undecided().map(({ record }) => record);
  }

  /** Call this when the heartbeats begin. */
  start(): void {
    this.#startedAtMs = this.#options.clock.now();
  }

  /** Whether the daemon is about to learn more. Once this is false, it stays so. A far witness can take minutes, and is
   * not waited for. */
  isLearning(): boolean {
    if (this.#hasLearned) return false;
    const { clock, timings, heartbeats, topology, isReachable } = this.#options;
    const upMs = clock.now() - (this.#startedAtMs ?? clock.now());
    const mayConnect = upMs < timings.suspectAfterMs;
    const isAwaited = (host: HostId) =>
      !topology.isFar(host) && (mayConnect || heartbeats.isReachable(host));
    const mayBeFinished = (record: ObjectRecord) =>
      mayConnect || isQuorum(record, ({ host, store }) => isReachable(host, store));
    const expectsMore = this.#uncompared().some(isAwaited) || this.#unknown().some(mayBeFinished);
    this.#hasLearned = !expectsMore || upMs >= maxLearningMs;
    return !this.#hasLearned;
  }

  /** Why a VM that the directory lacks may exist; null if nothing suggests so. A name may be mistyped, so a host that is
   * down is no reason to doubt it. An id was once given out, and whoever is told that it is unknown takes the VM for removed. */
  doubtAbout(nameOrId: string): string | null {
    const { self, directory, members } = this.#options;
    const vm = nameOrId as VmId;
    if (directory.isRemoved(vm) || directory.isForgotten(vm)) return null;
    const isMeant = (record: ObjectRecord): record is NamespaceRecord =>
      record.kind === 'namespace' && (record.vm === nameOrId || record.name === nameOrId);
    if (this.#unknown().some(isMeant)) return `${self} cannot reach a majority of its voters`;
    const unheard = this.#uncompared();
    const isAlone = unheard.length === members().length - 1;
    if (unheard.length === 0 || !(isAlone || idPattern.test(nameOrId))) return null;
    return `${self} has not compared its records with ${namesText(unheard)} since it started`;
  }

  #uncompared(): HostId[] {
    const { self, sync, members } = this.#options;
    return members().filter((host) => host !== self && !sync.hasCompared(host));
  }

  #unknown(): readonly ObjectRecord[] {
    const { directory } = this.#options;
    const isUnknown = ({ id }: ObjectRecord) =>
      directory.get(id) === null && !directory.isDeleted(id);
    return (this.#undecided = this.#undecided.filter(isUnknown));
  }
}
