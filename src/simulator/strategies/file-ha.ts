// An HA module whose protection state is in a file. Besides reads and writes of that state, three things differ from
// the product. A start cannot be conditional on the VM's own record saying that it is protected. A power-off is not
// recorded together with the lock, so it must be reported to the master. And the time until a new master knows its VMs
// depends on the file, and is measured here.

import { HoldfastError } from '../../model/errors.ts';
import type { VmId } from '../../model/ids.ts';
import { rulesOf } from '../../model/vm/vm.ts';
import type { Clock } from '../../ports/clock.ts';
import type { VmRunner } from '../../runner/api.ts';
import type { PeriodicTasks } from './periodic-tasks.ts';
import { PowerOffReports } from './power-offs.ts';
import {
  countRefused,
  newest,
  type ProtectionFile,
  type States,
  storeInFile,
} from './protection-file.ts';
import { type CreateHa, type HaOptions, type RunningHa, type Shared } from './shared.ts';

/** Interval at which a new master's first read is checked for completion, besides at each change. */
const pollMs = 100;

export function createHaOnFile(
  create: CreateHa,
  options: HaOptions,
  parts: {
    readonly file: ProtectionFile;
    readonly tasks: PeriodicTasks;
    readonly shared: Shared;
    /** Without a master every host leads itself, from its start on. */
    readonly everyoneLeads: boolean;
  },
): RunningHa {
  const { self, storage, runner, clock } = options;
  const { file, tasks, shared, everyoneLeads } = parts;
  const watchers: ((vms: readonly VmId[]) => void)[] = [];
  file.watch((vms) => notify(vms));

  const powerOffs = new PowerOffReports({
    self,
    peer: options.peer,
    master: () => ha.master(),
    write: (vm, state) => countRefused(shared, self, vm, state, () => file.switchedOff(vm, state)),
    onNoted: notify,
    tasks,
    shared,
  });
  const noted = () => powerOffs.noted();
  const watch = (listener: (vms: readonly VmId[]) => void) => void watchers.push(listener);
  const firstRead = firstReadTimer(clock, shared, () => file.read() !== null);
  runner.onPoweredOn((vm, epoch) => powerOffs.poweredOn(vm, epoch));
  const ha: RunningHa = create({
    ...options,
    storage: storeInFile({ self, storage, file, watch, noted, shared }),
    runner: file.guardsStarts ? runner : withoutGuard(runner, () => file.read(), noted),
    emit(event) {
      if (event.type === 'master.elected') lead();
      if (event.type === 'master.abdicated') follow();
      options.emit(event);
    },
  });
  runner.onPoweredOff((vm, epoch) => {
    const spec = storage.vm(vm)?.spec;
    if (spec === undefined || !spec.protected) return; // the file has no entry of it
    const { name, memoryBytes, cpus } = spec;
    const state = { protected: false, name, epoch, memoryBytes, cpus, ...rulesOf(spec) };
    powerOffs.switchedOff(vm, state);
  });
  tasks.atEnd(follow);

  function notify(vms: readonly VmId[]): void {
    firstRead.check();
    for (const listener of watchers) listener(vms);
  }

  function lead(): void {
    file.elected?.();
    firstRead.elected();
  }

  function follow(): void {
    file.abdicated?.();
    powerOffs.abdicated();
    firstRead.abdicated();
  }

  const start = ha.start.bind(ha);
  return Object.assign(ha, {
    start() {
      start();
      if (everyoneLeads) lead();
    },
  });
}

/** Makes starts by HA take the lock whatever the VM's own record says, because only the file knows whether it is
 * protected. */
function withoutGuard(runner: VmRunner, read: () => States | null, noted: () => States): VmRunner {
  function assertProtected(vm: VmId): void {
    const known = newest(read()?.get(vm), noted().get(vm));
    if (known === undefined || known.protected) return; // the master decided by what it could read
    throw new HoldfastError('not-protected', `VM ${vm} is not protected any more`);
  }
  // The conventional designs neither prestart guests nor check arrivals.
  const { prestartedGuests: _prestarted, checkIncoming: _check, ...plain } = runner;
  return {
    ...plain,
    async start(vm, { byHa }) {
      if (byHa) assertProtected(vm);
      return runner.start(vm, { byHa: false });
    },
  };
}

/** Measures the time from an election until the master has read all states, which is never if the file stays out of reach. */
function firstReadTimer(clock: Clock, { counters }: Shared, isComplete: () => boolean) {
  let electedAtMs: number | null = null;
  return { elected, abdicated, check };

  function elected(): void {
    electedAtMs = clock.now();
    counters.mastersThatDoNotKnow += 1;
    poll(electedAtMs);
  }

  function abdicated(): void {
    electedAtMs = null;
  }

  function check(): void {
    if (electedAtMs === null || !isComplete()) return;
    const knownAfterMs = clock.now() - electedAtMs;
    counters.mastersThatDoNotKnow -= 1;
    counters.masterKnowsMs = Math.max(counters.masterKnowsMs, knownAfterMs);
    electedAtMs = null;
  }

  function poll(election: number): void {
    check();
    if (electedAtMs !== election) return;
    clock.after(pollMs, () => poll(election));
  }
}
