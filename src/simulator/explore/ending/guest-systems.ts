// Ends what has gone wrong inside guests, as their administrators would.

import type { World } from '../../world/world.ts';

/** Call it repeatedly: a guest may come back from saved memory. A dead agent is started again only once the status has
 * reported the guest, so this returns those that it has not. */
export function mendGuestSystems({ machines }: World): string[] {
  return machines.flatMap(({ host, guests }) =>
    [...guests.values()].flatMap(({ name, state, os }) => {
      os.endDelays();
      const { agent, frozenAtMs } = os.memory;
      if (agent?.diesAtThaw !== true || state !== 'running' || host === null) return [];
      const isReported = () =>
        host.manager
          .status()
          .warnings.filter(({ code }) => code === 'vm-frozen')
          .some(({ subjects }) => subjects.some((subject) => subject.name === name));
      if (frozenAtMs !== null && !isReported())
        return [`${name} may be frozen, and the status does not say so`];
      os.memory.agent = { hookMs: 0, diesAtThaw: false };
      return [];
    }),
  );
}
