// Locks ranges of a stripe, so that overlapping requests go one after the other, in their order of arrival. Otherwise
// the replicas would end up with different bytes. Reads share a range; writes and resyncs lock it exclusively.

import { LinkedList, type ListNode } from '../../model/primitives/linked-list.ts';

interface Waiting extends ListNode {
  readonly from: number;
  readonly to: number;
  readonly exclusive: boolean;
  readonly granted: (release: () => void) => void;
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

  let waiting = 0;

  function conflicts(a: Waiting, b: Waiting): boolean {
    return (a.exclusive || b.exclusive) && a.from < b.to && b.from < a.to;
  }

  function isFree(request: Waiting): boolean {
    for (let other = queue.first; other !== request && other !== null; other = queue.after(other)) {
      if (conflicts(other, request)) return false;
    }
    return true;
  }

  function grant(request: Waiting): void {
    request.active = true;
    request.granted(() => release(request));
  }

  function release(request: Waiting): void {
    if (!queue.remove(request) || waiting === 0) return;
    for (const other of queue.all()) {
      if (!other.active && conflicts(other, request) && queue.has(other) && isFree(other)) {
        waiting -= 1;
        grant(other);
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
        granted,
        previous: null,
        next: null,
      };
      queue.add(request);
      if (isFree(request)) grant(request);
      else waiting += 1;
    },
  };
}
