// `holdfast cluster repair`: sums up the repairs of all disks, and reads and writes the settings `repairPriority` and
// `partialReplicas`.

import { action, advise } from '../../../model/facts/action.ts';
import { anyVm } from '../../../model/facts/subject.ts';
import { append } from '../../../model/primitives/multimap.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { type RepairWaitReason, repairWaitReasons } from '../../../model/redundancy.ts';
import type { Precondition } from '../../../model/settings/editor.ts';
import {
  type RepairPriority,
  repairPriorityOf,
  repairShares,
} from '../../../model/settings/repair-priority.ts';
import { hasPartialReplicas, type SettingWrite } from '../../../model/settings/settings.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { awaitedByRepair } from '../../../model/text/repair-text.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import { inSlices } from '../../../ports/slices.ts';
import type { RepairOutlook, RepairReply } from '../../../schema/storage/repair.ts';
import { type Progress, sumProgress } from '../../../storage/api/progress.ts';
import type { DiskRepair } from '../../../storage/api/storage.ts';
import type { VmContext } from '../../services/vm/context.ts';

type Context = Pick<VmContext, 'storage' | 'settings' | 'clock'>;

const maxNames = { listed: 20, inText: 5 };

export function createRepairs(context: Context) {
  const { storage, settings, clock } = context;

  async function status(): Promise<RepairReply> {
    const priority = repairPriorityOf(settings);
    return {
      priority,
      partialReplicas: hasPartialReplicas(settings),
      ...repairShares[priority],
      ...outlookOf(await inSlices(clock, storage.repairs())),
    };
  }

  return {
    status,

    async setPartialReplicas(isOn: boolean): Promise<RepairReply & SettingWrite> {
      const written = await settings.change('partialReplicas', () => ({ isOn }));
      return { ...(await status()), ...written };
    },

    async setPriority(
      name: RepairPriority,
      condition?: Precondition,
    ): Promise<RepairReply & SettingWrite> {
      const written = await settings.change('repairPriority', () => ({ name }), '', condition);
      return { ...(await status()), ...written };
    },
  };
}

export function outlookOf(repairs: readonly DiskRepair[]): RepairOutlook {
  const running = repairs.flatMap(({ progress }) => progress ?? []);
  const waits = repairWaitReasons.flatMap((reason) => waitFor(reason, repairs) ?? []);
  return {
    disks: repairs.length,
    lastCopies: repairs.filter(({ copies }) => copies === 1).length,
    bytesLeft: sum(running.map(({ bytesLeft }) => bytesLeft)),
    bytesPerSecond: sum(running.map(({ bytesPerSecond }) => bytesPerSecond)),
    secondsLeft: waits.length > 0 ? null : copyingSeconds(repairs),
    ...(running.length > 0 && { copying: copyingOf(repairs) }),
    waits,
  };
}

function copiedOf({ bytesDone, bytesLeft, isEstimating }: Progress) {
  return { bytesDone, bytesTotal: isEstimating ? null : bytesDone + bytesLeft };
}

function copyingOf(repairs: readonly DiskRepair[]): NonNullable<RepairOutlook['copying']> {
  const running = repairs
    .flatMap(({ progress, ...rest }) => (progress === null ? [] : { ...rest, progress }))
    .sort((a, b) => a.copies - b.copies || (a.disk < b.disk ? -1 : 1));
  return {
    disks: running.length,
    ...copiedOf(sumProgress(running.map(({ progress }) => progress)) as Progress),
    secondsLeft: copyingSeconds(running),
    each: running.slice(0, maxNames.listed).map(({ disk, copies, progress }) => ({
      name: disk,
      replicas: copies,
      ...copiedOf(progress),
    })),
  };
}

/** The disks of one writer share its budget, so each that ends leaves its rate to the others. */
export function copyingSeconds(repairs: readonly DiskRepair[]): number | null {
  const byWriter = new Map<string | null, Progress[]>();
  for (const { writer, progress } of repairs) {
    if (progress?.secondsLeft == null) return null;
    append(byWriter, writer, progress);
  }
  // A replica that has all data has yet to join.
  return Math.max(0, ...[...byWriter.values()].map((all) => sumProgress(all)?.secondsLeft || 1));
}

function waitFor(
  reason: RepairWaitReason,
  repairs: readonly DiskRepair[],
): RepairOutlook['waits'][number] | null {
  const alike = repairs
    .filter(({ wait }) => wait?.reason === reason)
    .sort((a, b) => (a.disk < b.disk ? -1 : 1));
  const [first] = alike;
  if (first === undefined) return null;
  const names = alike.map(({ disk }) => disk);
  const delayMs = alike.reduce((most, { wait }) => Math.max(most, wait?.delayMs ?? 0), 0);
  const which = alike.length > 1 ? `for ${first.disk}, ` : '';
  const detail = first.wait?.detail === undefined ? '' : `: ${which}${first.wait.detail}`;
  return {
    reason,
    disks: alike.length,
    names: names.slice(0, maxNames.listed),
    secondsToRebuild: reason === 'delay' ? Math.ceil(delayMs / 1000) : null,
    text: `The repair of ${namesText(names, maxNames.inText)} waits for ${awaitedByRepair[reason]}${detail}`,
  };
}

/** The other waits end by themselves, or follow from a fault that has a warning of its own. */
export function repairWarnings(outlook: RepairOutlook | undefined, subject = anyVm): Warning[] {
  const wait = outlook?.waits.find(({ reason }) => reason === 'space');
  if (wait === undefined) return [];
  const fix = advise`If a device is full, follow the warning about it. Otherwise free space or add a device, on a host that has no in-sync replica of the disk. ${action('GET /v1/hosts')} shows the free space.`;
  return [warning('repair-lacks-space', wait.text, fix, subject)];
}
