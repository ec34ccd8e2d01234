// The simulated backup workers of one daemon that restore kept backups, over NBD as the real ones do.

import type { Gap, RestoreProgress } from '../../../model/backup/live-restore.ts';
import { HoldfastError } from '../../../model/errors.ts';
import type { NbdDisk, RepositoryJob, UnfilledDisk } from '../../../ports/backup-repositories.ts';
import { pause } from '../../../ports/clock.ts';
import type { Log } from '../../../ports/log.ts';
import type { BlockDevice } from '../../../storage/block/block-device.ts';
import { serveNbd } from '../../../storage/export/nbd/server.ts';
import { blockBytes } from '../guest/disk-truth.ts';
import type { Process } from '../process.ts';
import type { LocalStreams } from '../streams.ts';
import { connectOnce, deliveredTo } from './connection.ts';
import type { KeptBackup, KeptBackups } from './kept-backups.ts';

const callMs = 20;
const blocksPerFlush = 2;
const log: Log = { debug() {}, info() {}, warn() {}, error() {}, child: () => log };

type UnlessCancelled = <Result>(step: Promise<Result>) => Promise<Result>;

const damageText = (disk: string, block: number): string =>
  `${disk} at byte ${block * blockBytes}: its chunk is corrupt`;

const gapsFrom = (gaps: readonly Gap[], offset: number): Gap[] =>
  gaps.filter(([, end]) => end > offset).map(([start, end]) => [Math.max(start, offset), end]);

export function restoreWorkers(
  kept: KeptBackups,
  host: string,
  streams: LocalStreams,
  daemon: Process,
) {
  async function open(backup: string, afterMs = callMs): Promise<KeptBackup> {
    await pause(daemon, afterMs);
    return kept.open(host, backup);
  }

  function fill(
    backup: string,
    targets: readonly UnfilledDisk[],
    onFlushed: (left: RestoreProgress) => void,
  ): RepositoryJob<RestoreProgress> {
    return job(async (step) => {
      const { blocks, damaged } = await step(open(backup));
      let progress: RestoreProgress = { gaps: {} };
      for (const { name, gaps, socketPath, exportName, sizeBytes } of targets) {
        const client = await step(connectOnce(streams, socketPath, exportName, daemon));
        const lost: Gap[] = [];
        const flush = async (offset: number): Promise<void> => {
          await step(client.flush());
          const left = [...lost, ...gapsFrom(gaps, offset)];
          progress = { ...progress, gaps: { ...progress.gaps, [name]: left } };
          onFlushed(progress);
        };
        try {
          const ascending = [...(blocks.get(name) ?? [])].sort(([a], [b]) => a - b);
          for (const [index, [block, bytes]] of ascending.entries()) {
            const offset = block * blockBytes;
            if (!gaps.some(([start, end]) => start <= offset && offset < end)) continue;
            await step(open(backup, kept.blockMs));
            if (damaged.has(`${name}/${block}`)) {
              lost.push([offset, offset + blockBytes]);
              progress = { damage: damageText(name, block), ...progress };
            } else await step(client.write(offset, bytes.slice()));
            kept.copiedBlocks += 1;
            if ((index + 1) % blocksPerFlush === 0) await flush(offset + blockBytes);
          }
          await flush(sizeBytes);
        } finally {
          client.close();
        }
      }
      return progress;
    });
  }

  function serve(
    backup: string,
    disks: readonly NbdDisk[],
    onDamage: (damage: string) => void,
  ): RepositoryJob<never> {
    return job(async (step) => {
      const content = await step(open(backup));
      const failed = Promise.withResolvers<never>();
      failed.promise.catch(() => undefined); // it may fail before it is awaited
      const own = streams.attach(daemon);
      const servers = await Promise.all(
        disks.map(({ name, sizeBytes, socketPath: path, exportName }) => {
          const device = readOnlyDevice(sizeBytes, (first, count, done) => {
            open(backup, 1).then(() => {
              const bytes = new Uint8Array(count * blockBytes);
              for (let block = first; block < first + count; block += 1) {
                if (content.damaged.has(`${name}/${block}`)) {
                  onDamage(damageText(name, block));
                  return done(null);
                }
                bytes.set(content.blocks.get(name)?.get(block) ?? [], (block - first) * blockBytes);
              }
              done(bytes);
            }, failed.reject);
          });
          return serveNbd({ streams: own, path, exportName, readOnly: true, log, device });
        }),
      );
      try {
        return await step(failed.promise);
      } finally {
        for (const server of servers) await server.close();
      }
    });
  }

  function job<Result>(work: (step: UnlessCancelled) => Promise<Result>): RepositoryJob<Result> {
    const cancelled = Promise.withResolvers<never>();
    cancelled.promise.catch(() => undefined); // it may be cancelled before its first step
    const done = work((step) => Promise.race([cancelled.promise, step]));
    return {
      done: deliveredTo(daemon, done),
      cancel: () => cancelled.reject(new HoldfastError('stopped', 'The restore was cancelled')),
    };
  }

  return { open, fill, serve };
}

/** Requests are whole blocks. Null is an I/O error. */
function readOnlyDevice(
  sizeBytes: number,
  read: (first: number, count: number, done: (bytes: Uint8Array | null) => void) => void,
): BlockDevice {
  const refusal = new HoldfastError('disk-error', 'The backup refuses this request');
  return {
    sizeBytes,
    canUnmap: false,
    read: (offset, length, done) =>
      read(offset / blockBytes, length / blockBytes, (bytes) =>
        bytes === null ? done(refusal, new Uint8Array(0)) : done(null, bytes),
      ),
    emptyBytes: (_offset, _length, done) => done(0),
    write: (_offset, _bytes, _fua, done) => done(refusal),
    zero: (_offset, _length, _options, done) => done(refusal),
    settled: (then) => then(),
    flush: (done) => done(null),
  };
}
