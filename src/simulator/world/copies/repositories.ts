// Simulated backup repositories. A backup reads its disks slowly, so that the guest overwrites some of them meanwhile. It is
// checked and then forgotten: the format on disk is not modelled.

import { HoldfastError } from '../../../model/errors.ts';
import type { BackupRepositories } from '../../../ports/backup-repositories.ts';
import { pause } from '../../../ports/clock.ts';
import { blockBytes, type CopiedBlock } from '../guest/disk-truth.ts';
import type { Process } from '../process.ts';
import type { LocalStreams } from '../streams.ts';
import { deliveredTo } from './connection.ts';
import type { Copies } from './copies.ts';

const blockMs = 60;

function notModelled(): never {
  throw new HoldfastError('bad-request', 'A simulated repository keeps no backups');
}

export function virtualRepositories(
  copies: Copies,
  streams: LocalStreams,
  daemon: Process,
): BackupRepositories {
  return {
    open: async () => ({ id: 'simulated', encrypted: false }),
    write({ path }, { header, disks }, _onProgress, confirm) {
      let cancel = () => {};
      const cancelled = new Promise<never>((_, reject) => {
        cancel = () => reject(new HoldfastError('stopped', 'The backup was cancelled'));
      });
      const pace = () => Promise.race([cancelled, pause(daemon, blockMs)]);
      const write = async () => {
        const blocks: CopiedBlock[] = [];
        for (const disk of disks) blocks.push(...(await copies.read(streams, disk, pace)));
        await confirm?.();
        await pace();
        copies.checkBackup(path, header.vm, blocks);
        return {
          ...header,
          disks: disks.map(({ name, sizeBytes }) => ({ name, sizeBytes })),
          readBytes: blocks.length * blockBytes,
          storedBytes: blocks.length * blockBytes,
          incremental: false,
          damaged: false,
        };
      };
      return { done: deliveredTo(daemon, Promise.race([cancelled, write()])), cancel };
    },
    list: async () => notModelled(),
    news: async () => ({ added: [], removed: [] }),
    read: async () => notModelled(),
    readScreenshot: notModelled,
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
    holding: notModelled,
    restore: notModelled,
    pin: notModelled,
    fill: notModelled,
    serve: notModelled,
  };
}
