// Keeps two hosts with the CA key from giving one new name to two machines, which would then hold the same locks. Before
// a host admits a machine, it claims the name at every host that it reaches. It must reach a majority or all other
// issuers, so two that try at once meet at some host, which refuses the second. The names of removed hosts need more:
// see name-reuse.ts.

import { HoldfastError, isError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import type { Peer } from '../peer/peer.ts';
import { typedPeer } from '../peer/typed-peer.ts';
import type { Clock } from '../ports/clock.ts';
import type { MemberMessages } from './messages.ts';

/** Far longer than it takes to admit a host and to spread the new member list. */
const claimMs = 60_000;

/** Resolves when no other host can admit a machine of this name for a while; rejects with `conflict`. The calls of one
 * host do not exclude each other. */
export type ClaimName = (name: HostId) => Promise<void>;

export function createNameClaims(options: {
  readonly peer: Peer;
  readonly clock: Clock;
  readonly timeoutMs: number;
  readonly reachableHosts: () => readonly HostId[];
}): ClaimName {
  const { clock, timeoutMs, reachableHosts } = options;
  const peer = typedPeer<MemberMessages>(options.peer);
  const claims = new Map<HostId, { readonly issuer: HostId; readonly untilMs: number }>();

  /** Returns the other issuer that holds the claim; null if it is granted. */
  function grant(name: HostId, issuer: HostId): HostId | null {
    for (const [old, { untilMs }] of claims) if (untilMs <= clock.now()) claims.delete(old);
    const holder = claims.get(name)?.issuer ?? issuer;
    if (holder !== issuer) return holder;
    claims.set(name, { issuer, untilMs: clock.now() + claimMs });
    return null;
  }

  function release(name: HostId, issuer: HostId): void {
    if (claims.get(name)?.issuer === issuer) claims.delete(name);
  }

  peer.on('cluster.claimName', (from, { name }, _payload, reply) => reply.ok(grant(name, from)));
  peer.on('cluster.releaseName', (from, { name }) => release(name, from));

  async function claimAt(host: HostId, name: HostId): Promise<HostId | null> {
    try {
      return await peer.ask(host, 'cluster.claimName', { name }, timeoutMs);
    } catch (error) {
      // Older releases keep no claims. A host that has failed meanwhile no longer counts as reached.
      if (isError(error, 'bad-request') || !reachableHosts().includes(host)) return null;
      const text = `${host} did not confirm that the name "${name}" is free. Try again`;
      throw new HoldfastError('conflict', text, { cause: error });
    }
  }

  return async (name) => {
    const others = reachableHosts().filter((host) => host !== peer.self);
    try {
      const rival =
        grant(name, peer.self) ??
        (await Promise.all(others.map((host) => claimAt(host, name)))).find((one) => one !== null);
      if (rival === undefined) return;
      // The advice is part of the message, because a joining host is sent no hints.
      const text = `Another machine is joining as "${name}" through ${rival}. Choose another name, or try again in a minute`;
      throw new HoldfastError('conflict', text);
    } catch (error) {
      release(name, peer.self);
      peer.sendAll(others, 'cluster.releaseName', { name });
      throw error;
    }
  };
}
