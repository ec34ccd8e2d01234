// The serial consoles of a simulated machine, on which guests answer the commands of guest/exercise.c. The rounds are only
// counted: each guest's own program does the writes that the simulator checks.

import type { VmId } from '../../../model/ids.ts';
import type { GuestConsoles } from '../../../ports/hypervisor/consoles.ts';
import type { ExerciseMemory } from '../guest/os.ts';
import type { Machine } from '../machine.ts';
import type { VirtualTime } from '../time.ts';

export type GuestFault = 'silent' | 'wrongData';

const roundMs = 2;
const speeds = '600000000 24000 900';

const noDisplay = (): Promise<never> => Promise.reject(new Error('displays are not modelled'));

/** Null if the line is no command. */
function obey(
  before: ExerciseMemory | undefined,
  line: string,
  atMs: number,
  fault: GuestFault | null,
): ExerciseMemory | null {
  const [, number, verb, value, rounds] = /exercise (\d+) (\w+) (\d+) \d+ (\d+)\./.exec(line) ?? [];
  if (verb === undefined) return null;
  const id = Number(number);
  const booted = { firstId: id, lastId: 0, rounds: Number(rounds), wrong: 0, pauseMs: null, atMs };
  const now = { ...(before ?? booted) };
  if (now.pauseMs !== null) now.rounds += (atMs - now.atMs) / (roundMs + now.pauseMs);
  now.atMs = atMs;
  if (id <= now.lastId) return now;
  if (verb !== 'status') now.pauseMs = verb === 'write' ? Number(value) : null;
  if (verb === 'verify' && fault === 'wrongData') now.wrong += 1;
  return { ...now, lastId: id };
}

/** A log has only the last answer. */
export function exerciseConsoles(
  { guests }: Machine,
  time: VirtualTime,
  fault: () => GuestFault | null,
): GuestConsoles {
  const logs = new Map<VmId, Uint8Array>();
  return {
    async statLog(vm, source) {
      const log = source === 'serial' ? logs.get(vm) : undefined;
      return log ? { id: 1, sizeBytes: log.length, modifiedMs: 0 } : null;
    },
    tailOffset: async () => 0,
    readLog: async (vm, _, offset) => ({
      offset,
      bytes: logs.get(vm)?.slice(offset) ?? new Uint8Array(),
    }),
    hasDevice: async (_, device) => device === 'serial',
    async writeSerial(vm, bytes) {
      const guest = guests.get(vm);
      if (guest?.state !== 'running' || guest.doesNothing || guest.isSwitching) return;
      const { memory } = guest.os;
      const now = obey(memory.exercise, new TextDecoder().decode(bytes), time.now(), fault());
      if (now === null || fault() === 'silent') return;
      memory.exercise = now;
      const counts = [now.lastId, now.firstId, Math.floor(now.rounds), now.wrong, 0].join(' ');
      logs.set(vm, new TextEncoder().encode(`exercised ${counts} ${speeds}.\n`));
    },
    openVnc: noDisplay,
    openScreenshot: noDisplay,
  };
}
