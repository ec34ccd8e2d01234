// The ticket in a VM's record that ties the takeover of its lock to one live migration.

import type { Epoch, HostId } from '../../model/ids.ts';
import type { NamespaceRecord, ObjectRecord } from '../../model/record.ts';
import { runnerService } from '../../model/vm/vm.ts';

export const ticketKey = 'handover';

/** The serial is the revision of the record that the ticket was written with. */
export type StoredTicket = {
  readonly epoch: Epoch;
  readonly to: HostId;
  readonly serial: number;
  readonly isUsed?: true;
};

export function ticketIn({ metadata }: NamespaceRecord): StoredTicket | undefined {
  return metadata[runnerService]?.[ticketKey] as StoredTicket | undefined;
}

/** Whether this step takes the lock for a migration. */
export function usesTicket(current: NamespaceRecord, next: ObjectRecord): boolean {
  const ticket = next.kind === 'namespace' ? ticketIn(next) : undefined;
  return ticket?.isUsed === true && ticket.epoch === current.lock.epoch;
}
