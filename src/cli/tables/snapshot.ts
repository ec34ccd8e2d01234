// Snapshots as text.

import { clusterTime } from '../../api/client/cluster-time.ts';
import { expiryText } from '../../model/storage/snapshot-expiry-text.ts';
import { roughDuration } from '../../model/text/rough-duration.ts';
import { disksAddedSince } from '../../model/vm/snapshot.ts';
import { csvTime } from '../../report/csv-rows.ts';
import type { ListedSnapshot } from '../../schema/vm/snapshots.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { dataCell, sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { tableOf } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { timeText } from '../shell/texts.ts';

/** Without `vm`, they are those of all VMs. */
export function snapshotTable(
  io: Io,
  vm: string | undefined,
  snapshots: readonly ListedSnapshot[],
): string {
  if (snapshots.length === 0) {
    const none = vm === undefined ? 'There are no snapshots' : `VM ${vm} has no snapshots`;
    return `${none}. Take one with \`holdfast snapshot create ${vm ?? 'VM'}\`.\n`;
  }
  const notes = snapshots.map(({ vmName, name, stopped }) =>
    stopped === undefined
      ? ''
      : `The removal of ${name} is stopped: ${inline(stopped)}. To resume: \`holdfast snapshot remove ${vm ?? vmName} ${name}\`.\n`,
  );
  const table = tableOf(io, snapshots, (one) => ({
    ...(vm === undefined && { VM: one.vmName }),
    NAME: one.name,
    CREATED: timeText(one.createdAtMs),
    AGE: dataCell(
      one.isOld ? io.style('yellow', roughDuration(one.ageMs)) : roughDuration(one.ageMs),
      {},
    ),
    USED: sizeCell(one.usedBytes),
    EXPIRES: dataCell(expiryText(one), {
      '* (UTC)': csvTime(one.expiresInMs === null ? null : clusterTime() + one.expiresInMs),
    }),
    STATE:
      one.state === 'ready'
        ? one.state
        : io.style('yellow', one.stopped ? 'removal stopped' : one.state),
    GUEST: one.hasMemory === true ? 'with memory' : one.guest,
    DESCRIPTION: one.description ?? '-',
  }));
  return table + notes.join('');
}

/** For `vm show`. */
export function snapshotNames({ snapshots = [] }: VmReply['spec']): string | null {
  const names = snapshots.map(({ name, state, stopped }) =>
    state === 'ready' ? name : `${name} (${stopped ? 'removal stopped' : state})`,
  );
  return names.join(', ') || null;
}

/** Null if the revert will be refused anyway. */
export function revertQuestion(
  vm: VmReply,
  name: string,
  removeLater: boolean,
  stay: string | null,
): string | null {
  const { snapshots = [] } = vm.spec;
  const target = snapshots.find((one) => one.name === name && one.state === 'ready');
  if (target === undefined) return null;
  const later = snapshots.filter(({ id, state }) => id > target.id && state === 'ready');
  if (later.length > 0 && !removeLater) return null;
  const added = disksAddedSince(vm.spec.disks, target);
  const effects = [
    `discards what it has written since ${timeText(target.createdAtMs)}`,
    ...(added.length === 0 ? [] : [`removes its later ${added.join(', ')}`]),
    ...(later.length === 0 ? [] : [`removes ${later.map((one) => one.name).join(', ')}`]),
    ...(vm.power === 'off'
      ? []
      : [target.hasMemory === true ? 'replaces its memory' : 'restarts it']),
  ];
  return `Revert VM ${vm.name} to ${name}? That ${effects.join(', and ')}.${stay ? ` Its present state ${stay}.` : ''}`;
}
