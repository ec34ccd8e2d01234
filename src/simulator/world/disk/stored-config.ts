// What a simulated machine keeps in small files beside its store: members, feature level, settings and policies.

import type { Member } from '../../../host/members.ts';
import type { HostOptions } from '../../../host/options.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { formatLevelFile, newClusterLevels } from '../../../model/feature-level.ts';
import { type HostId } from '../../../model/ids.ts';
import type { DirectoryFault, HostFaults } from '../../../model/monitoring/host-faults.ts';
import type { SmallFile } from '../../../ports/small-file.ts';
import { Process } from '../process.ts';
import type { VirtualTime } from '../time.ts';

interface Surroundings {
  readonly time: VirtualTime;
  readonly members: readonly Member[];
  notify(event: 'hostRemoved', host: HostId): void;
}

export class StoredConfig {
  /** How long it takes to write the list of members. */
  memberWriteMs = 0;
  /** Hosts whose removal from the cluster this machine knows of. */
  readonly removed = new Set<HostId>();
  /** Members that joined through another host, and that this machine does not know of yet. */
  readonly unheardOf = new Set<HostId>();
  /** Content of the machine's level file; null: there is none. */
  levelFile: string | null = formatLevelFile(newClusterLevels);
  /** How long it takes to write that file. */
  levelWriteMs = 0;
  /** Why that file cannot be written; null: it can. */
  levelWriteFailure: HoldfastError | null = null;
  /** Content of the machine's settings file; null: there is none. */
  settingsFile: string | null = null;
  /** Content of the machine's policy file. */
  #policies: string | null = null;
  /** Why these files cannot be written, although the main device may work. */
  fault: DirectoryFault['state'] | null = null;
  readonly #world: Surroundings;
  readonly #isDeviceFull: () => boolean;

  /** The files share a file system with the main device, so they are full together. */
  constructor(world: Surroundings, isDeviceFull: () => boolean) {
    this.#world = world;
    this.#isDeviceFull = isDeviceFull;
  }

  /** The content of each file that exists, by its name. */
  files(): Map<string, string> {
    const all = { level: this.levelFile, settings: this.settingsFile, policies: this.#policies };
    return new Map(
      Object.entries(all).flatMap(([name, text]) => (text === null ? [] : [[name, text]])),
    );
  }

  faults(): HostFaults | null {
    const state = this.fault ?? (this.#isDeviceFull() ? 'full' : null);
    return state === null ? null : { directory: { path: '/var/lib/holdfast/data', state } };
  }

  #assertWritable(): void {
    const state = this.faults()?.directory?.state;
    if (state === undefined) return;
    throw new HoldfastError(
      state === 'full' ? 'disk-full' : 'disk-error',
      `The directory is ${state}`,
    );
  }

  attach(process: Process) {
    return {
      members: this.#members(process),
      policyFile: {
        read: async () => this.#policies,
        write: async (content) => {
          this.#assertWritable();
          this.#policies = content;
        },
      },
      settingsFile: {
        read: async () => this.settingsFile,
        write: async (content) => {
          this.#assertWritable();
          if (process.isAlive) this.settingsFile = content;
        },
      },
      levelFile: this.#levelFile(process),
    } satisfies Partial<HostOptions>;
  }

  #members(process: Process): HostOptions['members'] {
    const world = this.#world;
    let listed: typeof world.members = [];
    return {
      // Like a daemon's list, it is the same array until it changes. Caches rely on that.
      list: () => {
        if (this.removed.size + this.unheardOf.size === 0) return world.members;
        const now = world.members.filter(
          (one) => !this.removed.has(one.name) && !this.unheardOf.has(one.name),
        );
        const isSame = now.length === listed.length && now.every((one, at) => one === listed[at]);
        return isSame ? listed : (listed = now);
      },
      removed: () => world.members.filter((member) => this.removed.has(member.name)),
      all: () => ({ removed: [...this.removed], unheardOf: [...this.unheardOf] }),
      isRemoved: (host) => this.removed.has(host),
      isLastIssuer: () => false,
      remove: async (host) => {
        if (this.memberWriteMs > 0) await this.#world.time.pause(this.memberWriteMs, process);
        this.#assertWritable();
        this.removed.add(host);
        world.notify('hostRemoved', host);
      },
      merge: (told) => this.#mergeMembers(told as Record<'removed' | 'unheardOf', HostId[]>),
    };
  }

  /** Takes over another machine's member list; returns whether anything was new. */
  #mergeMembers({ removed, unheardOf }: Record<'removed' | 'unheardOf', HostId[]>): boolean {
    const gone = removed.filter((host) => !this.removed.has(host));
    const joined = [...this.unheardOf].filter((host) => !unheardOf.includes(host));
    for (const host of gone) this.removed.add(host);
    for (const host of joined) this.unheardOf.delete(host);
    return gone.length + joined.length > 0;
  }

  #levelFile(process: Process): SmallFile {
    return {
      read: async () => this.levelFile,
      write: async (content) => {
        if (this.levelWriteMs > 0) await this.#world.time.pause(this.levelWriteMs, process);
        if (this.levelWriteFailure !== null) throw this.levelWriteFailure;
        this.#assertWritable();
        if (process.isAlive) this.levelFile = content;
      },
    };
  }
}
