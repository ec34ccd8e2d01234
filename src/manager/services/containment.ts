// Bulkheads for the status, the metrics and the lists. A part, a VM or a host whose report throws is left out, and becomes a
// warning of its own. Only reports are contained: a decision must fail rather than rest on a part of the facts.

import { asHoldfastError } from '../../model/errors.ts';
import { byHand } from '../../model/facts/advice.ts';
import { anyVm, hostSubject, type Subject, vmSubject } from '../../model/facts/subject.ts';
import { type Warning, warning } from '../../model/warnings.ts';
import type { Work } from '../../ports/slices.ts';
import type { HostContext } from '../context/host.ts';

/** Longer than the usual time between two scrapes, which are all that renews the failure of a metric. */
export const failureShownMs = 2 * 60_000;

interface Named {
  readonly name: string;
  /** Only a VM has one. */
  readonly id?: string;
}

/** What a report goes through. */
export interface Items<Vm, Host> {
  readonly vms: readonly Vm[];
  readonly hosts: readonly Host[];
}

const subjectOf = ({ name, id }: Named): Subject =>
  id === undefined ? hostSubject(name) : vmSubject({ name, id });

export class Containment {
  readonly #context: Pick<HostContext, 'self' | 'clock' | 'log'>;
  /** Keyed by the VM's id, the host's name or the name of the part. */
  readonly #failures = new Map<string, { readonly atMs: number; readonly warning: Warning }>();

  constructor(context: Pick<HostContext, 'self' | 'clock' | 'log'>) {
    this.#context = context;
  }

  /** Undefined if `report` throws. `part` continues "cannot report". */
  attempt<Result>(part: string, report: () => Result, of?: Named): Result | undefined {
    try {
      return report();
    } catch (error) {
      return this.note(part, error, of);
    }
  }

  async awaited<Result>(
    part: string,
    report: () => Promise<Result>,
    of?: Named,
  ): Promise<Result | undefined> {
    try {
      return await report();
    } catch (error) {
      return this.note(part, error, of);
    }
  }

  *whole<Result>(part: string, report: Work<Result>): Work<Result | undefined> {
    const outcome = yield* outcomeOf(report);
    return 'result' in outcome ? outcome.result : this.note(part, outcome.error);
  }

  /** If `report` throws, it is made again without the VMs, or else the hosts, that make it throw. */
  *over<Vm extends Named, Host extends Named, Result>(
    part: string,
    all: Items<Vm, Host>,
    report: (items: Items<Vm, Host>) => Work<Result>,
  ): Work<Result | undefined> {
    const first = yield* outcomeOf(report(all));
    if ('result' in first) return first.result;
    for (const key of ['vms', 'hosts'] as const) {
      const on = (some: readonly Named[]) => outcomeOf(report({ ...all, [key]: some }));
      if ('error' in (yield* on([]))) continue;
      const culprits = new Map(yield* culpritsAmong(all[key], on));
      const rest = yield* on(all[key].filter((item) => !culprits.has(item)));
      if ('error' in rest || culprits.size === 0) continue;
      for (const [item, error] of culprits) this.note(part, error, item);
      return rest.result;
    }
    return this.note(part, first.error);
  }

  note(part: string, error: unknown, of?: Named): undefined {
    const { self, clock, log } = this.#context;
    const what = of === undefined ? part : `${part} of ${of.id ? 'VM ' : ''}${of.name}`;
    const key = of === undefined ? part : `of ${of.id ?? of.name}`;
    const text = `${self} cannot report ${what}: ${asHoldfastError(error).message}`;
    if (!this.#failures.has(key))
      log.error(text, { isUnexpected: true, stack: error instanceof Error ? error.stack : null });
    const remedy = {
      effect: 'The status, the metrics and the lists lack that part. The rest is right.',
      advice: [byHand(`This is a defect in Holdfast. Report it, with the log of ${self}`)],
    };
    const subjects = [subjectOf(of ?? { name: self }), anyVm];
    this.#failures.set(key, {
      atMs: clock.now(),
      warning: warning('report-failed', text, remedy, ...subjects),
    });
    return undefined;
  }

  warnings(): Warning[] {
    const sinceMs = this.#context.clock.now() - failureShownMs;
    for (const [key, { atMs }] of this.#failures) if (atMs < sinceMs) this.#failures.delete(key);
    return [...this.#failures.values()].map((failure) => failure.warning);
  }
}

type Outcome<Result> = { readonly result: Result } | { readonly error: unknown };

function* outcomeOf<Result>(work: Work<Result>): Work<Outcome<Result>> {
  try {
    return { result: yield* work };
  } catch (error) {
    return { error };
  }
}

/** Bisects, so that one VM among thousands takes few runs. */
function* culpritsAmong(
  items: readonly Named[],
  on: (some: readonly Named[]) => Work<Outcome<unknown>>,
): Work<(readonly [Named, unknown])[]> {
  yield;
  const outcome = yield* on(items);
  if ('result' in outcome) return [];
  if (items.length <= 1) return items.map((item) => [item, outcome.error]);
  const half = items.length >> 1;
  return [
    ...(yield* culpritsAmong(items.slice(0, half), on)),
    ...(yield* culpritsAmong(items.slice(half), on)),
  ];
}
