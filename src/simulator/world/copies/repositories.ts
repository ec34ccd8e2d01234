// Simulated backup repositories. A backup reads its disks slowly, so that the guest overwrites some of them meanwhile. It is
// checked, also against its parent and dirty bitmap. Only one that goes to `KeptBackups` can be restored. The
// format on disk is not modelled.

import type { BackupDetail } from '../../../model/backup/backup.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { BackupRepositories } from '../../../ports/backup-repositories.ts';
import { pause } from '../../../ports/clock.ts';
import { blockBytes, type CopiedBlock } from '../guest/disk-truth.ts';
import type { Process } from '../process.ts';
import type { LocalStreams } from '../streams.ts';
import { deliveredTo } from './connection.ts';
import type { CopiedDisk, Copies } from './copies.ts';
import type { KeptBackups } from './kept-backups.ts';
import { restoreWorkers } from './restore-workers.ts';

const blockMs = 60;

function notModelled(): never {
  throw new HoldfastError('bad-request', 'A simulated repository keeps no backups');
}

export function virtualRepositories(
  { copies, kept }: { readonly copies: Copies; readonly kept: KeptBackups },
  { name: host, streams }: { readonly name: string; readonly streams: LocalStreams },
  daemon: Process,
): BackupRepositories {
  const workers = restoreWorkers(kept, host, streams, daemon);
  const repository = { id: 'simulated', encrypted: false };
  return {
    open: async ({ path }) => ({
      ...repository,
      id: copies.repositoryIds.get(path) ?? repository.id,
    }),
    write({ path }, { header, definition, disks }, _onProgress, confirm) {
      const { promise: cancelled, reject } = Promise.withResolvers<never>();
      const cancel = () => reject(new HoldfastError('stopped', 'The backup was cancelled'));
      const pace = () => Promise.race([cancelled, pause(daemon, blockMs)]);
      const write = async () => {
        const blocks: CopiedBlock[] = [];
        const byDisk = new Map<string, Map<number, Uint8Array>>();
        const copied = new Map<string, CopiedDisk>();
        const incremental = new Map<CopiedDisk, CopiedDisk>();
        for (const disk of disks) {
          const read = await copies.read(streams, disk, pace);
          const whole = { sizeBytes: disk.sizeBytes, blocks: read };
          const built = disk.changes && (await copies.incremental(streams, disk, whole));
          if (built) incremental.set(built, whole);
          copied.set(disk.name, whole);
          blocks.push(...read);
          byDisk.set(disk.name, new Map(read.map(({ block, bytes }) => [block, bytes])));
        }
        await confirm?.();
        await pace();
        for (const [built, whole] of incremental) copies.compare(header.id, built, whole);
        copies.parents.set(header.id, copied);
        const backup = {
          ...header,
          disks: disks.map(({ name, sizeBytes }) => ({ name, sizeBytes })),
          readBytes: blocks.length * blockBytes,
          storedBytes: blocks.length * blockBytes,
          incremental: incremental.size > 0,
          damaged: false,
        };
        if (path === kept.path) {
          const detail = JSON.parse(JSON.stringify({ backup, definition })) as BackupDetail;
          kept.backups.set(backup.id, { ...detail, blocks: byDisk, damaged: new Set() });
        } else copies.checkBackup(path, header.vm, blocks);
        return backup;
      };
      return { done: deliveredTo(daemon, Promise.race([cancelled, write()])), cancel };
    },
    async list({ path }) {
      if (path !== kept.path) notModelled();
      const backups = [...kept.backups.values()].map(({ backup }) => backup);
      return { repository, backups, unreadable: [] };
    },
    news: async () => ({ added: [], removed: [] }),
    async read({ path }, id) {
      if (path !== kept.path) notModelled();
      const { backup, definition } = await workers.open(id);
      return { backup, definition };
    },
    readScreenshot: notModelled,
    annotate: notModelled,
    writeScreenshot: notModelled,
    handovers: async () => [],
    addHandover: notModelled,
    probe: async () => ({ backups: 0, freeBytes: null, notes: [] }),
    setKeys: async () => notModelled(),
    copy: notModelled,
    listFiles: notModelled,
    download: notModelled,
    verify: notModelled,
    prune: notModelled,
    holding: (_at, _backups, work) => work(),
    restore(_at, backup, targets) {
      const whole = targets.map((disk) => ({ ...disk, gaps: [[0, disk.sizeBytes] as const] }));
      const job = workers.fill(backup, whole, () => {});
      const done = job.done.then(({ damage }) => {
        if (damage !== undefined) throw new HoldfastError('backup-damaged', damage);
        return null;
      });
      return { ...job, done };
    },
    async pin(_at, { backup, vm }, isPinned) {
      await workers.open(backup);
      kept.pins[isPinned ? 'add' : 'delete'](vm);
    },
    fill(_at, { backup, vm }, targets, onFlushed) {
      if (!kept.isCut(host)) kept.pins.add(vm);
      return workers.fill(backup, targets, onFlushed);
    },
    serve: (_at, backup, disks, onDamage) => workers.serve(backup, disks, onDamage),
  };
}
