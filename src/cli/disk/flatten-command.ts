// `holdfast disk flatten`.

import type { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';
import { resultOf } from '../tasks/wait-for-task.ts';
import { parseDiskName } from '../values/disk-name.ts';

export function addFlatten(disk: Command, session: Session): void {
  disk
    .command('flatten')
    .description('Make a linked disk independent of its parent, also while its VM runs')
    .argument('<disk>', 'VM/DISK, such as web/disk0')
    .option('--no-wait', 'return when the copy has begun')
    .note(
      'Ceph copies the data that the disk still shares, so the pool needs room for it. Earlier snapshots and clones of the disk keep its parent until they are removed. Ctrl-C ends only the wait; `holdfast task cancel` ends the copy.',
    )
    .examples('holdfast disk flatten web/disk0')
    .action(async (name, { wait }) => {
      const begun = await session.call('POST /v1/vms/:vm/disks/:disk/flatten', parseDiskName(name));
      if (!wait) return session.print(begun, () => `Flattening ${name}: task ${begun.id}.\n`);
      const result = await resultOf(session, begun);
      const text = result.wasLinked ? `Flattened ${name}.\n` : `${name} is not linked.\n`;
      session.print(result, () => text);
    });
}
