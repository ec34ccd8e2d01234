// `holdfast disk set`: a disk's I/O limits, label, bus, serial number, path and place in backups.

import type { Command } from '@commander-js/extra-typings';
import { type LimitKey, limitsText } from '../../model/disk-limits.ts';
import { sameJson } from '../../model/json.ts';
import { diskBuses } from '../../model/vm/disk-settings.ts';
import { limitsBySource } from '../../model/vm/effective-limits.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { diskCommand } from '../shell/subjects.ts';
import { policyLimitsText } from '../tables/machine.ts';
import { changedText, warnOfLag } from '../tables/vm-devices.ts';
import { parseDiskName } from '../values/disk-name.ts';
import { labelArgument, limitArgument, serialArgument } from '../values/disk-options.ts';

const orNone =
  <Value>(parse: (text: string) => Value) =>
  (text: string): Value | 'none' =>
    text === 'none' ? text : parse(text);

import { yesOrNo } from '../values/quantity-arguments.ts';

const limit = (key: LimitKey) => orNone((text) => limitArgument(key, text));
const nullIfNone = <Value>(value: Value | 'none'): Value | null =>
  value === 'none' ? null : value;

export function addDiskSet(disks: Command, session: Session): void {
  diskCommand(disks, 'set')
    .description("Change a disk's I/O limits, label, bus, serial number, path or backups")
    .option('--iops <number>', 'requests per second', limit('iops'))
    .option('--read-iops <number>', 'reads per second', limit('readIops'))
    .option('--write-iops <number>', 'writes per second', limit('writeIops'))
    .option('--bandwidth <size>', 'data per second, such as 100MiB', limit('bandwidth'))
    .option('--read-bandwidth <size>', 'data read per second', limit('readBandwidth'))
    .option('--write-bandwidth <size>', 'data written per second', limit('writeBandwidth'))
    .option('--label <label>', 'identifies it in a VM file and in OpenTofu', orNone(labelArgument))
    .choiceOption('--bus <bus>', 'how the guest sees the disk', diskBuses)
    .option('--serial <serial>', 'serial number that the guest sees', orNone(serialArgument))
    .option('--backup <yes|no>', 'whether backups include the disk', yesOrNo)
    .option('--path <path>', 'for a disk at a path: the new path of the same file or device')
    .option('--replaced', 'for a disk at a path: use the file or device that the path names now')
    .option(
      '--unfenced <yes|no>',
      'at a path: restart the VM even if late writes may follow',
      yesOrNo,
    )
    .note(
      'The value `none` removes a limit, the label or the serial number. A lower limit of the storage policy wins. Bus and serial number take effect at the next start or `vm reboot`.',
    )
    .examples(
      'holdfast disk set web/disk0 --iops 500 --bandwidth 100MiB',
      'holdfast disk set web/disk0 --iops none --write-iops 200',
      'holdfast disk set win/disk0 --bus scsi',
      'holdfast disk set db/disk0 --path /mnt/nfs/db.raw',
    )
    .action(async (name, { label, bus, serial, path, replaced, unfenced, backup, ...rates }) => {
      const { vm, disk } = parseDiskName(name);
      const given = Object.entries(rates).map(([key, value]) => [key, nullIfNone(value)]);
      const limits = given.length === 0 ? undefined : Object.fromEntries(given);
      const change = defined({
        label: nullIfNone(label),
        bus,
        serial: nullIfNone(serial),
        path,
        unfenced,
        backup,
        limits,
        identity: replaced && null,
      });
      if (Object.keys(change).length === 0) throw new UsageError('No change was given.');
      const info = await session.call('PATCH /v1/vms/:vm', {
        vm,
        body: { disks: { [disk]: change } },
      });
      const changed = info.spec.disks.find((one) => one.name === disk);
      const now = (changed && (policyLimitsText(changed) || limitsText(changed.limits))) || 'none';
      const isOverridden = changed && !sameJson(limitsBySource(changed).own, changed.limits ?? {});
      const own =
        isOverridden && changed.limits
          ? ` The disk keeps its own, ${limitsText(changed.limits)}, but lower ones win.`
          : '';
      if (replaced) return session.print(info, () => `${name} will use what its path names now.\n`);
      session.print(info, () =>
        (label ?? bus ?? serial ?? path ?? unfenced ?? backup) === undefined
          ? `Limits of ${info.name}/${disk}: ${now}.${own}\n`
          : changedText(info),
      );
      warnOfLag(session, info);
    });
}
