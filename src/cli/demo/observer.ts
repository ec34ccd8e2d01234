// Counts, from outside, how many processes run each VM at once.

import { Observer } from '../../lab/observe/observer.ts';
import type { DemoHost } from './cluster.ts';

export interface Observation {
  readonly rateHz: number;
  readonly longestGapMs: number;
  /** By VM: the most guests that ran at the same time. */
  readonly maxInstances: Readonly<Record<string, number>>;
}

/** Observes guests until the returned function is called. */
export function observe(
  hosts: readonly DemoHost[],
  vms: readonly string[],
): () => Promise<Observation> {
  const most = new Map(vms.map((vm) => [vm, 0]));
  const saw = (vm: string, count: number) => most.set(vm, Math.max(count, most.get(vm) ?? 0));
  const observer = new Observer(
    { hosts: new Map(hosts.map(({ folder, name }) => [folder, name])), vms },
    {
      change: ({ vm, state }) => {
        if (state === 'running') saw(vm, 1);
      },
      doubled: ({ vm, hosts: on }) => saw(vm, on.length),
    },
  );
  return async () => {
    await observer.finish();
    const { rateHz, longestGapMs } = observer;
    return { rateHz, longestGapMs, maxInstances: Object.fromEntries(most) };
  };
}
