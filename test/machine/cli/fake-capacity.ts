// The capacity management of a fake manager, whose one host runs nothing.

import type { Capacity } from '../../../src/manager/capacity/capacity.ts';

export function fakeCapacity(): Capacity {
  const off = async () => ({ reserve: null, problem: null });
  return {
    whatIf: async () => ({ isDisarmed: false, failures: [] }),
    forecast: async () => ({
      tolerance: { hostFailures: 0, isExact: true, limit: 'no protected VM is running' },
      warnings: [],
    }),
    loads: async () => new Map(),
    admission: { status: off, set: off },
    balancing: {
      plan: async () => ({ isAutomatic: false, hosts: [], moves: [], notes: [] }),
      move: async () => undefined,
      setAutomatic: async () => undefined,
    },
  };
}
