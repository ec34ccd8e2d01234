// Notes each host whose guests ever had more memory than the host.

import { freeBytesOf } from '../../checkers/memory.ts';
import type { VirtualGuest } from '../../world/guest/guest.ts';
import { type Machine, type Observer } from '../../world/machine.ts';

export class MemoryAudit implements Observer {
  readonly problems = new Set<string>();

  guestChanged(machine: Machine, { name, state }: VirtualGuest): void {
    if (state !== 'running' || freeBytesOf(machine) >= 0) return;
    this.problems.add(`${name} ran on ${machine.name}, which lacked the memory`);
  }
}
