// The history of a lab's guest processes as the kernel shows it: which VM, on which host, and when each ran or was
// paused. Nothing here relies on what Holdfast reports. This module is pure; `sampler.ts` reads /proc.

export type InstanceState = 'running' | 'paused' | 'gone';

/** A change that was seen in the state of a process. */
export interface Change {
  /** Milliseconds since 1970. */
  readonly at: number;
  readonly pid: number;
  readonly vm: string;
  readonly host: string;
  readonly state: InstanceState;
  /** The guest came from another host, and did not boot in this process. */
  readonly hasMigratedIn?: true;
}

export interface Instance {
  readonly pid: number;
  readonly vm: string;
  readonly host: string;
  readonly hasMigratedIn: boolean;
  /** In order of time; the last one is the current state. */
  readonly states: { readonly at: number; readonly state: InstanceState }[];
}

export class Instances {
  readonly #all: Instance[] = [];
  readonly #living = new Map<number, Instance>();

  take(change: Change): Instance {
    const { pid, vm, host, state, at } = change;
    let instance = this.#living.get(pid);
    if (instance === undefined) {
      instance = { pid, vm, host, hasMigratedIn: change.hasMigratedIn === true, states: [] };
      this.#living.set(pid, instance);
      this.#all.push(instance);
    }
    instance.states.push({ at, state });
    if (state === 'gone') this.#living.delete(pid);
    return instance;
  }

  of(vm: string): Instance[] {
    return this.#all.filter((instance) => instance.vm === vm);
  }

  /** The VM's instances that run or are paused now. */
  living(vm: string): Instance[] {
    return [...this.#living.values()].filter((instance) => instance.vm === vm);
  }

  /** When and where one of the VM's instances was first in this state between `from` and `to`; null if none was. */
  seen(
    vm: string,
    state: InstanceState,
    from: number,
    to: number,
  ): { readonly at: number; readonly host: string } | null {
    let first: { at: number; host: string } | null = null;
    for (const { host, states } of this.of(vm)) {
      for (const [index, { at, state: was }] of states.entries()) {
        const until = states[index + 1]?.at ?? Number.POSITIVE_INFINITY;
        if (was !== state || at > to || until <= from) continue;
        const moment = Math.max(at, from);
        if (first === null || moment < first.at) first = { at: moment, host };
      }
    }
    return first;
  }
}

export const stateOf = ({ states }: Instance): InstanceState => states.at(-1)?.state ?? 'gone';

/** Since when the instance has not been running; null if it is running. */
export function stoppedSince({ states }: Instance): number | null {
  const last = states.findLastIndex(({ state }) => state === 'running');
  return states[last + 1]?.at ?? null;
}
