// `pathKind` with a timeout. If an NFS server is down a probe may never finish, and it holds a process until it does.
// So there is at most one probe per path, and the caller always gets a result in time.

import type { Clock } from '../ports/clock.ts';
import { isAnswered, type PathKind, type PathProblem, pathKind, unanswered } from './path-kind.ts';

/** How long a found file or device is remembered, because many VMs may be started at once. */
const freshMs = 1000;

type Answer = PathKind | PathProblem;

export class PathProbes {
  readonly #clock: Clock;
  readonly #probes = new Map<string, Promise<Answer>>();
  readonly #answered = new Set<string>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  async probe(path: string): Promise<Answer> {
    const probe = this.#probes.get(path) ?? this.#begin(path);
    return (await isAnswered(probe, this.#clock)) ? probe : unanswered;
  }

  /** For a path whose probe has answered, and is out of date. */
  forget(path: string): void {
    if (this.#answered.delete(path)) this.#probes.delete(path);
  }

  #begin(path: string): Promise<Answer> {
    const probe = pathKind(path, this.#clock);
    this.#probes.set(path, probe);
    void probe.then((answer) => {
      this.#answered.add(path);
      if (typeof answer === 'string') this.#clock.after(freshMs, () => this.forget(path));
      else this.forget(path);
    });
    return probe;
  }
}
