// How the parts of HA emit cluster events.

import type { ClusterEvent, EventDetails, EventType } from '../model/events.ts';
import { type Subject } from '../model/facts/subject.ts';
import type { HostId, VmId } from '../model/ids.ts';
import type { Clock } from '../ports/clock.ts';

export type Emit = (
  type: EventType,
  text: string,
  vm?: { readonly id: VmId; readonly name: string },
  details?: EventDetails,
  subjects?: readonly Subject[],
) => void;

export function emitterOf(host: HostId, clock: Clock, emit: (event: ClusterEvent) => void): Emit {
  return (type, text, vm, details, subjects) => {
    const more = { ...(details && { details }), ...(subjects && { subjects }) };
    const base = { at: clock.wallTime(), host, type, text, ...more };
    emit(vm === undefined ? base : { ...base, vm: vm.id, vmName: vm.name });
  };
}
