// The versions of a stripe, as its writer counts them. Replicas store them with each flush, so the next writer can tell a
// replica whose files have gone back from one that has everything. docs/internals/protocols/disk.md, "Versions".

import type { Versions } from '../block/messages.ts';

interface Member {
  /** It is in the in-sync set, or may join it without another flush. */
  readonly isCounted: boolean;
  readonly durableVersion: number;
}

export class StripeVersions {
  #version = 0;
  readonly #members: () => readonly Member[];

  constructor(members: () => readonly Member[]) {
    this.#members = members;
  }

  /** Call this when a write or a copy begins, and when a write has ended. */
  advance(): void {
    this.#version += 1;
  }

  /** A replica was opened with this version. */
  catchUp(version: number): void {
    this.#version = Math.max(this.#version, version);
  }

  get now(): Versions {
    let confirmed = this.#version;
    for (const { isCounted, durableVersion } of this.#members())
      if (isCounted) confirmed = Math.min(confirmed, durableVersion);
    return { version: this.#version, confirmed };
  }
}
