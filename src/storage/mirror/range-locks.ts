// Locks ranges of a stripe, so that overlapping requests go one after the other, in their order of arrival. Otherwise
// the replicas would end up with different bytes. Reads share a range; writes and resyncs lock it exclusively.

import { LinkedList, type ListNode } from '../../model/linked-list.ts';

interface Waiting extends ListNode {
  readonly from: number;
  readonly to: number;
  readonly exclusive: boolean;
  readonly granted: () => void;
  active: boolean;
}

export interface RangeLocks {
  /** Calls `granted` at once or when all earlier requests in conflict are released. */
  acquire(
    offset: number,
    length: number,
    exclusive: boolean,
    granted: (release: () => void) => void,
  ): void;
}

export function createRangeLocks(): RangeLocks {
  /** Active and waiting requests, in their order of arrival. */
  const queue = new LinkedList<Waiting>();

  function conflicts(a: Waiting, b: Waiting): boolean {
    return (a.exclusive || b.exclusive) && a.from < b.to && b.from < a.to;
  }

  function isFree(request: Waiting): boolean {
    for (let other = queue.first; other !== request && other !== null; other = queue.after(other)) {
      if (conflicts(other, request)) return false;
    }
    return true;
  }

  function release(request: Waiting): void {
    if (!queue.remove(request)) return;
    for (const other of queue.all()) {
      if (!other.active && conflicts(other, request) && queue.has(other) && isFree(other)) {
        other.active = true;
        other.granted();
      }
    }
  }

  return {
    acquire(offset, length, exclusive, granted) {
      const request: Waiting = {
        from: offset,
        to: offset + length,
        exclusive,
        active: false,
        granted: () => granted(() => release(request)),
        previous: null,
        next: null,
      };
      queue.add(request);
      if (isFree(request)) {
        request.active = true;
        request.granted();
      }
    },
  };
}
