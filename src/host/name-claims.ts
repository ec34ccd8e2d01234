// Keeps two hosts with the CA key from giving one new name to two machines, which would then hold the same locks. Before
// a host admits a machine, it claims the name at every host that it reaches. A majority or all other issuers must
// answer, so two that try at once meet at some host, which refuses the second. The names of removed hosts need more:
// see name-reuse.ts.

import { HoldfastError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import type { Peer } from '../peer/peer.ts';
import { typedPeer } from '../peer/typed-peer.ts';
import type { Clock } from '../ports/clock.ts';
import type { MemberMessages } from './messages.ts';

/** Far longer than it takes to admit a host and to spread the new member list. */
const claimMs = 60_000;

/** Resolves when no other host can admit a machine of this name for a while; rejects with `conflict`. The calls of one
 * host do not exclude each other. `assertEnough` gets the other hosts that have answered; if it rejects, the claim is
 * released. */
export type ClaimName = (
  name: HostId,
  assertEnough: (answered: readonly HostId[]) => Promise<void>,
) => Promise<void>;

interface Answer {
  readonly host: HostId;
  /** The other issuer that holds the claim there. */
  readonly rival: HostId | null;
}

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

  peer.serve('cluster.claimName', ({ name }, { from }) => grant(name, from));
  peer.on('cluster.releaseName', (from, { name }) => release(name, from));

  /** Resolves to null if the host has failed meanwhile. */
  async function claimAt(host: HostId, name: HostId): Promise<Answer | null> {
    try {
      return { host, rival: await peer.ask(host, 'cluster.claimName', { name }, timeoutMs) };
    } catch (error) {
      if (!reachableHosts().includes(host)) return null;
      const text = `${host} did not confirm that the name "${name}" is free. Try again`;
      throw new HoldfastError('conflict', text, { cause: error });
    }
  }

  return async (name, assertEnough) => {
    const others = reachableHosts().filter((host) => host !== peer.self);
    try {
      const rivalHere = grant(name, peer.self);
      const asked = rivalHere === null ? others.map((host) => claimAt(host, name)) : [];
      const answers = (await Promise.all(asked)).filter((answer) => answer !== null);
      const rival = rivalHere ?? answers.find((answer) => answer.rival !== null)?.rival;
      if (rival === undefined) return await assertEnough(answers.map(({ host }) => host));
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
