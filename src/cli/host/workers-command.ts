// `holdfast host workers`: which thread serves which disk, and how busy each is.

import type { Command } from '@commander-js/extra-typings';
import type { IoWorkerReply } from '../../schema/monitoring/io-workers.ts';
import { type Cell, percentCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { hostCommand } from '../shell/subjects.ts';
import { tableOf } from '../shell/tables.ts';
import { showReply, watchOption } from '../shell/watch.ts';

export function addHostWorkers(hosts: Command, session: Session): void {
  hostCommand(hosts, 'workers')
    .description("List a host's I/O workers, with their load and their disks")
    .addOption(watchOption())
    .examples('holdfast host workers h1')
    .action((host, { watch }) =>
      showReply(session, { watch, text: workerTable }, 'GET /v1/hosts/:host/workers', { host }),
    );
}

const percent = (load: number): Cell => percentCell(Math.round(load * 100));

function workerTable(io: Io, workers: readonly IoWorkerReply[]): string {
  if (workers.length === 0) return 'The host has no I/O workers.\n';
  const rows = workers.flatMap((worker) =>
    (worker.disks.length === 0 ? [null] : worker.disks).map((disk) => ({ worker, disk })),
  );
  return tableOf(io, rows, ({ worker, disk }) => ({
    WORKER: worker.index,
    LOAD: percent(worker.load),
    DISK: disk?.name ?? '-',
    'DISK LOAD': disk === null ? '-' : percent(disk.load),
  }));
}
