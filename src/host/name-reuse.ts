// Decides whether a new installation may join under the name of a removed host. Locks, leases and sessions go by a
// host's name, so no member may ever listen to both installations. Every member therefore has to confirm that
//
// - it has saved the removal, so it ignores the old installation, whether or not it hears of the new one;
// - it has known of the removal for a lease, so no guest of the old installation still runs on its promise when the new
//   one releases the locks that bear its name;
// - no other issuer is giving out the name.

import { asHoldfastError, HoldfastError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import { type TypedPeer, typedPeer } from '../peer/typed-peer.ts';
import { pause } from '../ports/clock.ts';
import type { MemberMessages } from './messages.ts';
import type { Base } from './modules.ts';

/** Together these stay below the timeout of the joining host. */
const timeoutMs = 3000;
const longestWaitMs = 5000;
/** How long a name stays promised to the issuer that asked for it. */
const reservedForMs = 30_000;

export class NameReuse {
  readonly #base: Base;
  readonly #peer: TypedPeer<MemberMessages>;
  /** Since when this daemon has known that a host is removed. */
  #removedSinceMs = new Map<HostId, number>();
  readonly #reserved = new Map<HostId, { readonly issuer: HostId; readonly untilMs: number }>();

  constructor(base: Base) {
    this.#base = base;
    this.#peer = typedPeer<MemberMessages>(base.networks.storage);
    this.#peer.serve('cluster.reuseName', async ({ host }, { from }) => ({
      waitMs: await this.#confirm(host, from),
    }));
  }

  /** Must be called at the start, and after each change of the member list. */
  membersChanged(): void {
    const { options, clock } = this.#base;
    const before = this.#removedSinceMs;
    this.#removedSinceMs = new Map(
      options.members.removed().map(({ name }) => [name, before.get(name) ?? clock.now()]),
    );
  }

  /** Resolves when all members have agreed. Rejects with `conflict` or `upgrade-required`. */
  async agree(host: HostId): Promise<void> {
    const { options, clock } = this.#base;
    const waits = await Promise.all(
      options.members.list().map(({ name }) => this.#ask(name, host)),
    );
    const waitMs = Math.max(0, ...waits);
    if (waitMs <= longestWaitMs) return pause(clock, waitMs);
    const text = `Guests of the former ${host} may still hold leases. Join again in ${Math.ceil(waitMs / 1000)} s`;
    throw new HoldfastError('conflict', text);
  }

  async #ask(member: HostId, host: HostId): Promise<number> {
    try {
      return (await this.#peer.ask(member, 'cluster.reuseName', { host }, timeoutMs)).waitMs;
    } catch (error) {
      // The advice is part of the message, because a joining host is sent no hints.
      const what = `The name "${host}" belonged to a removed host`;
      const text = `${what}, so all hosts must agree, and ${member} has not: ${asHoldfastError(error).message}. Try again when all hosts are online, or join under another name`;
      throw new HoldfastError('conflict', text, { cause: error });
    }
  }

  /** Returns how long the issuer has to wait. */
  async #confirm(host: HostId, issuer: HostId): Promise<number> {
    const { options, clock, storage } = this.#base;
    if (!options.members.isRemoved(host))
      throw new HoldfastError('conflict', `it has ${host} as a member`);
    const other = this.#reserved.get(host);
    if (other !== undefined && other.issuer !== issuer && clock.now() < other.untilMs) {
      throw new HoldfastError('conflict', `another ${host} is joining at ${other.issuer}`);
    }
    this.#reserved.set(host, { issuer, untilMs: clock.now() + reservedForMs });
    await options.members.remove(host); // a removal that came by gossip is saved in the background
    const sinceMs = this.#removedSinceMs.get(host) ?? clock.now();
    // A lease for a planned restart exceeds the configured one.
    return Math.max(0, Math.ceil(sinceMs + storage.longestLeaseMs() - clock.now()));
  }
}
