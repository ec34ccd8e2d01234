// The backup schedules of the fake manager's VMs. They never run.

import type { Manager } from '../../../src/manager/api.ts';
import type { ScheduleInfo } from '../../../src/manager/backup/schedules/api.ts';
import { nextAfter } from '../../../src/model/backup/schedule.ts';
import { HoldfastError } from '../../../src/model/errors.ts';

const now = Date.UTC(2027, 0, 1, 12);

export function fakeSchedules(manager: Pick<Manager, 'vm'>): Manager['backupSchedules'] {
  const all = new Map<string, ScheduleInfo>();
  const keyOf = (vm: string, name: string) => `${manager.vm(vm).id} ${name}`;
  const find = (vm: string, name: string): ScheduleInfo => {
    const found = all.get(keyOf(vm, name));
    if (found === undefined) throw new HoldfastError('unknown-object', `No schedule ${name}`);
    return found;
  };
  return {
    list: async (vm) =>
      [...all.values()].filter((it) => vm === undefined || it.vm === manager.vm(vm).id),
    own: () => [...all.values()],
    async set(vm, name, settings) {
      all.set(keyOf(vm, name), {
        vm: manager.vm(vm).id,
        vmName: manager.vm(vm).name,
        name,
        ...settings,
        repositoryId: 'r1',
        state: 'new',
        nextAt: nextAfter(settings, now),
        running: null,
        last: null,
        lastSuccessAt: null,
      });
      return find(vm, name);
    },
    run: async (vm, name) => ({ ...find(vm, name), nextAt: now }),
    async remove(vm, name) {
      const removed = find(vm, name);
      all.delete(keyOf(vm, name));
      return removed;
    },
  };
}
