// Reads and changes the backup schedules in the VMs' records.

import {
  type Schedule,
  scheduleService,
  schedulesKey,
  stateOf,
} from '../../../model/backup/schedule.ts';
import { isError } from '../../../model/errors.ts';
import type { VmId } from '../../../model/ids.ts';
import { type JsonValue, sameJson } from '../../../model/json.ts';
import { pause } from '../../../ports/clock.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';
import type { ScheduleInfo } from './api.ts';

const attempts = 5;
const retryAfterMs = 200;

export interface VmSchedule {
  readonly vm: VmId;
  readonly schedule: Schedule;
}

type RecordsContext = Pick<HostContext, 'storage' | 'clock'>;

export function readSchedules(context: RecordsContext, vms?: readonly VmId[]): VmSchedule[] {
  const { values, lastKnown } = context.storage.getMetadata(scheduleService, schedulesKey, vms);
  return [...values, ...lastKnown].flatMap(({ vm, value }) =>
    listIn(value).map((schedule) => ({ vm, schedule })),
  );
}

function listIn(value: JsonValue): readonly Schedule[] {
  if (!Array.isArray(value)) return [];
  return (value as (Schedule | null)[]).filter(
    (it): it is Schedule => typeof it?.name === 'string' && typeof it.nextAt === 'number',
  );
}

/** Replaces one schedule with what `edit` makes of it, which may be called several times. Null stands for none. Resolves
 * with whether this call has changed the record. */
export async function changeSchedule(
  { storage, clock }: RecordsContext,
  vm: VmId,
  name: string,
  edit: (current: Schedule | null, all: readonly Schedule[]) => Schedule | null,
): Promise<boolean> {
  for (let attempt = 1; ; attempt += 1) {
    const { values, lastKnown } = storage.getMetadata(scheduleService, schedulesKey, [vm]);
    const expected = (values[0] ?? lastKnown[0])?.value ?? null;
    const all = listIn(expected);
    const current = all.find((it) => it.name === name) ?? null;
    const edited = edit(current, all);
    if (sameJson(edited, current)) return false;
    const list = [...all.filter((it) => it !== current), ...(edited === null ? [] : [edited])];
    list.sort((a, b) => (a.name < b.name ? -1 : 1));
    try {
      const value = list.length === 0 ? null : list;
      await storage.setMetadata(vm, scheduleService, schedulesKey, value, { expected });
      return true;
    } catch (error) {
      if (!isError(error, 'conflict') || attempt === attempts) throw error;
      await pause(clock, retryAfterMs);
    }
  }
}

export function scheduleInfos(
  context: RecordsContext,
  isWanted: (view: VmView) => boolean = () => true,
): ScheduleInfo[] {
  return readSchedules(context).flatMap(({ vm, schedule }) => {
    const view = context.storage.vm(vm);
    return view !== null && isWanted(view) ? infoOf(view, schedule, context.clock.wallTime()) : [];
  });
}

export function infoOf({ vm, name }: VmView, schedule: Schedule, now: number): ScheduleInfo {
  const { plannedAt: _, missedAt: __, ...shown } = schedule;
  return { vm, vmName: name, ...shown, state: stateOf(schedule, now) };
}
