// A cluster that follows a repository into which a test puts another cluster's backups. A disk of a backup is a few
// blocks, each filled with one number. Like the real worker, a restore trusts its base, and writes only what differs.

import { expect } from 'vitest';
import { createHa } from '../../../../src/ha/ha.ts';
import {
  type BackupDetail,
  type LabelledBackup,
  newBackupId,
} from '../../../../src/model/backup/backup.ts';
import type { VmId } from '../../../../src/model/ids.ts';
import { Control } from '../../../../src/model/operations/control.ts';
import type { BackupRepositories, TargetDisk } from '../../../../src/ports/backup-repositories.ts';
import type { Runner } from '../../../../src/runner/api.ts';
import type { StandbyRequest } from '../../../../src/schema/standby/standbys.ts';
import { connectOnce } from '../../../../src/simulator/world/copies/connection.ts';
import type { LocalStreams } from '../../../../src/simulator/world/streams.ts';
import type { Storage } from '../../../../src/storage/api/storage.ts';
import { Cluster, type ClusterOptions } from '../../../support/cluster.ts';
import { ended, MiB } from '../tasks/support.ts';

const blockBytes = 4096;
const blocks = [0, 1, 2];
export const policy = { failuresToTolerate: 1, stripes: 1 };

export type Content = Readonly<Record<string, readonly number[]>>;
interface Saved extends BackupDetail {
  backup: LabelledBackup;
  readonly content: Content;
}

interface Modules {
  readonly runner: Runner;
  readonly storage: Storage;
}

export class FollowedCluster {
  readonly cluster: Cluster;
  readonly saved = new Map<string, Saved>();
  readonly #modules = new Map<string, Modules>();
  writtenBlocks = 0;
  polls = 0;
  held: readonly string[] = [];
  /** Runs after each block that a host writes, and may fail the restore. */
  onBlock: (host: string, backup: Saved) => unknown = () => {};

  static async start(options: Partial<ClusterOptions> = {}): Promise<FollowedCluster> {
    const site = new FollowedCluster(options);
    await site.cluster.start();
    await site.cluster.wait(site.nameRepository());
    return site;
  }

  constructor(options: Partial<ClusterOptions> = {}) {
    const parts: ClusterOptions['parts'] = ({ name }) => ({
      createHa: (context) => {
        this.#modules.set(name, context as unknown as Modules);
        return createHa(context);
      },
    });
    const cluster = new Cluster({ hosts: 3, parts, ...options });
    this.cluster = cluster;
    cluster.world.usedBlocks = () => blocks;
    cluster.allowViolation('removed-by-user'); // it knows only the requests of scenarios
    for (const { virtual } of cluster.machines) {
      virtual.capabilities = { ...virtual.capabilities, bridges: ['br0'], hasTpm: true };
      const port: Partial<BackupRepositories> = {
        handovers: async () => [],
        news: async (_at, known) => {
          this.polls += 1;
          const added = [...this.saved.values()].map(({ backup }) => backup);
          return {
            added: added.filter(({ id }) => !known.includes(id)),
            removed: known.filter((id) => !this.saved.has(id)),
          };
        },
        read: async (_at, id) => this.saved.get(id)!,
        holding: async (_at, ids, work) => {
          this.held = ids;
          return work().finally(() => (this.held = []));
        },
        restore: (_at, id, targets) => ({
          done: this.#restore(virtual.name, this.saved.get(id)!, targets),
          cancel() {},
        }),
      };
      virtual.repositories = port as BackupRepositories;
    }
  }

  nameRepository(): Promise<unknown> {
    return this.host.settings.set('backupRepository', { path: '/backups', id: 'one' }, 'offsite');
  }

  async #restore(host: string, saved: Saved, targets: readonly TargetDisk[]): Promise<null> {
    const { streams } = this.cluster.machine(host).virtual;
    for (const { name, socketPath, exportName, base } of targets) {
      const client = await connectOnce(streams, socketPath, exportName);
      for (const [block, value] of saved.content[name]!.entries()) {
        if (this.saved.get(base ?? '')?.content[name]?.[block] === value) continue;
        if (base === null && (await client.read(block * blockBytes, 1))[0] === value) continue;
        await client.write(block * blockBytes, new Uint8Array(blockBytes).fill(value));
        this.writtenBlocks += 1;
        await (async () => this.onBlock(host, saved))().catch((error: unknown) => {
          client.close();
          throw error;
        });
      }
      client.close();
    }
    return null;
  }

  get #machine() {
    return this.cluster.machines.findLast(({ host }) => host !== null)!;
  }

  get host() {
    return this.#machine.host!;
  }

  get modules(): Modules {
    return this.#modules.get(this.#machine.name)!;
  }

  get manager() {
    return this.host.manager;
  }

  get db() {
    return this.manager.standbys.list().find(({ name }) => name === 'db')!;
  }

  /** `more` is part of the definition. Disks have 16 MiB unless it has `mebibytes`. */
  backUp(
    content: Content,
    more: { name?: string; tags?: string[]; mebibytes?: number } & Record<string, unknown> = {},
  ): string {
    const { name = 'db', tags = [], mebibytes = 16 } = more;
    const createdAt = Math.round(this.#machine.virtual.wallTimeMs);
    const id = newBackupId(createdAt, String(this.saved.size).padStart(8, '0'));
    const disks = Object.keys(content).map((disk) => ({
      name: disk,
      sizeBytes: disk.startsWith('disk') ? mebibytes * MiB : MiB,
    }));
    const definition = {
      ...{
        name,
        cpus: 1,
        memoryBytes: 128 * MiB,
        boot: 'disk',
        protected: true,
        priority: 'medium',
      },
      disks: disks.map((disk) => ({
        ...disk,
        policy,
        ...(!disk.name.startsWith('disk') && { media: disk.name }),
      })),
      ...more,
    };
    const backup = {
      ...{ id, createdAt, disks, tags, vm: name, origin: name, vmName: name, cluster: 'first' },
      ...{ schedule: null, readBytes: 0, storedBytes: 0, incremental: false, damaged: false },
      consistency: 'crash' as const,
    };
    this.saved.set(id, { backup, definition, content });
    return id;
  }

  async add(request: Partial<StandbyRequest> = { vm: 'db' }): Promise<void> {
    const task = this.manager.standbys.add(
      { repository: 'offsite', rpoMs: 60_000, keep: 2, ...request },
      null,
    );
    expect((await ended(this.cluster, this.manager, task)).error).toBeNull();
  }

  /** Waits until the cluster has applied the backup by itself. */
  async follow(id: string): Promise<void> {
    const isDone = () => this.db.points.at(-1)?.snapshot?.startsWith(id) === true;
    await this.cluster.until(isDone, 90_000, 200).catch((cause: unknown) => {
      throw new Error(JSON.stringify(this.db), { cause });
    });
    await this.cluster.run(1000);
  }

  /** Of a snapshot, or of the present disks. */
  async read(snapshot: string | null, whileOpen = async () => {}): Promise<Content> {
    const { runner } = this.modules;
    const vm = this.manager.vm('db').id;
    const capture = await this.cluster.wait(
      snapshot === null
        ? runner.captures.open(vm, { purpose: 'cloned' })
        : runner.snapshots.read(vm, { purpose: 'cloned', snapshot }),
    );
    await whileOpen();
    const content: Record<string, number[]> = {};
    for (const { name, socket, exportName } of capture.disks) {
      content[name] = await this.cluster.wait(
        readDisk(this.#machine.virtual.streams, socket, exportName),
      );
    }
    await this.cluster.wait(capture.close());
    return content;
  }

  async expectPointsWhole(): Promise<void> {
    expect(this.db.points).not.toEqual([]);
    for (const { backup, snapshot } of this.db.points)
      expect(await this.read(snapshot)).toEqual(this.saved.get(backup)?.content);
  }

  promote(backup: string): Promise<void> {
    return this.cluster.wait(
      this.modules.runner.snapshots.promote(this.db.vm as VmId, backup, new Control()),
    );
  }

  events(prefix: string): string[] {
    const all = this.cluster.machines.flatMap(({ host }) => host?.manager.events() ?? []);
    return all.map(({ type }) => type).filter((type) => type.startsWith(prefix));
  }
}

async function readDisk(
  streams: LocalStreams,
  socket: string,
  exportName: string,
): Promise<number[]> {
  const client = await connectOnce(streams, socket, exportName);
  const bytes = await client.read(0, blocks.length * blockBytes);
  client.close();
  return blocks.map((block) => bytes[block * blockBytes]!);
}
