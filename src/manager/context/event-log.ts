// The event log: the most recent events of this host, in memory, and the listeners for new ones.

import type { ClusterEvent, Emit } from '../../model/events.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import { binPrefix, recordName, withoutBinPrefix } from '../../model/names.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Jobs } from '../../ports/jobs.ts';
import type { Log } from '../../ports/log.ts';

const maxEvents = 2000;

export type EventLog = ReturnType<typeof createEventLog>;

/** `specOf` knows no removed VM. Such a VM's events have the project of the one before. */
export function createEventLog(
  self: HostId,
  clock: Clock & { announceSteps?(): void },
  log: Log,
  { failures }: Jobs,
  specOf: (vm: VmId) => { readonly project?: string } | undefined = () => undefined,
) {
  const events: ClusterEvent[] = [];
  const listeners = new Set<(event: ClusterEvent) => void>();

  /** Adds an event that another module has built itself. */
  function add(given: ClusterEvent): void {
    if (given.type !== 'host.timeStepped') clock.announceSteps?.();
    const { vm } = given;
    const project = vm && (specOf(vm) ?? events.findLast((one) => one.vm === vm))?.project;
    const event = { ...(project && { project }), ...withUserName(given) };
    events.push(event);
    if (events.length > maxEvents) events.shift();
    log.info(event.text, { event: event.type, vm: event.vmName });
    for (const listener of listeners) failures.contain('event-listener', '', () => listener(event));
  }

  const emit: Emit = (type, text, vm, details, subjects) => {
    const about =
      vm === undefined
        ? {}
        : { vm: vm.vm, vmName: vm.name, ...(vm.project && { project: vm.project }) };
    const more = { ...(details && { details }), ...(subjects && { subjects }) };
    add({ at: clock.wallTime(), host: self, type, ...about, text, ...more });
  };

  return {
    add,
    emit,
    all: (): readonly ClusterEvent[] => events,
    /** Calls back on new events until the returned function is called. */
    onEvent(listener: (event: ClusterEvent) => void): () => void {
      listeners.add(listener);
      return () => void listeners.delete(listener);
    },
  };
}

/** The store goes on repairing a VM that is in the recycle bin, and calls it by the name in its record. */
function withUserName(event: ClusterEvent): ClusterEvent {
  const { vmName: stored, text: sentence } = event;
  if (!stored?.startsWith(binPrefix)) return event;
  const text = sentence.replaceAll(stored, recordName(stored));
  return { ...event, vmName: withoutBinPrefix(stored), text };
}
