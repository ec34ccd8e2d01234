// The versions of a stripe, as its writer counts them. Replicas store them with each flush, so the next writer can tell a
// replica whose files have gone back from one that has everything. docs/internals/protocols/checksums.md, "Versions".

import type { Versions } from '../block/messages.ts';

interface Member {
  /** It is in the in-sync set, or may join it without another flush. */
  readonly isCounted: boolean;
  readonly durableVersion: number;
}

export class StripeVersions {
  /** The highest version of the in-sync replicas when the disk was opened. Null: it proves nothing. */
  atOpening: number | null = null;
  /** A replica with a lower version must not join: the next writer would think that it has gone back. */
  highestConfirmed = 0;
  #version = 0;
  readonly #members: () => readonly Member[];

  constructor(members: () => readonly Member[]) {
    this.#members = members;
  }

  /** Call this when a write or a copy begins, and when a write has ended. */
  advance(): void {
    this.#version += 1;
  }

  /** A replica was opened with these versions. */
  catchUp({ version, confirmed }: Versions): void {
    this.#version = Math.max(this.#version, version);
    this.highestConfirmed = Math.max(this.highestConfirmed, confirmed);
  }

  /** For a new layout: counts on from a stripe of the old one, so that a recovery can tell which replica is newer. */
  follow(old: StripeVersions): void {
    this.#version = Math.max(this.#version, old.#version + 1);
  }

  /** The versions to send to a replica. */
  issue(): Versions {
    let confirmed = this.#version;
    for (const { isCounted, durableVersion } of this.#members())
      if (isCounted) confirmed = Math.min(confirmed, durableVersion);
    this.highestConfirmed = Math.max(this.highestConfirmed, confirmed);
    return { version: this.#version, confirmed };
  }
}
