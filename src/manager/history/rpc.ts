// Requests of the history protocol over whichever network reaches the host, and why a host gave no answer.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { HistoryGap } from '../../model/monitoring/history.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { historyLimits } from './limits.ts';
import type { HistoryMessages } from './messages.ts';

type Name = keyof HistoryMessages;
type Request<Type extends Name> = HistoryMessages[Type]['request'];
type Response<Type extends Name> = HistoryMessages[Type]['response'];

export class HistoryRpc {
  readonly #peers: readonly TypedPeer<HistoryMessages>[];
  readonly #level: () => number;

  /** `peers` is in the order of preference. */
  constructor(peers: readonly Peer[], level: () => number) {
    this.#peers = peers.map((peer) => typedPeer<HistoryMessages>(peer));
    this.#level = level;
  }

  reaches(host: HostId): boolean {
    return this.#peers.some((peer) => peer.isConnected(host));
  }

  onSession(listener: (host: HostId) => void): void {
    for (const peer of this.#peers) peer.onSession(listener);
  }

  serve<Type extends Name>(
    type: Type,
    handle: (from: HostId, body: Request<Type>) => Promise<Response<Type>>,
  ): void {
    for (const peer of this.#peers) {
      peer.on(type, (from, body, _payload, reply) => {
        handle(from, body).then(
          (response) => reply.ok(response),
          (error: unknown) => reply.fail(asHoldfastError(error, 'internal')),
        );
      });
    }
  }

  async ask<Type extends Name>(
    host: HostId,
    type: Type,
    body: Request<Type>,
  ): Promise<Response<Type>> {
    if (host !== this.#peers[0]?.self && this.#level() < historyLimits.level) {
      throw new HoldfastError('upgrade-required', 'The upgrade is not finished');
    }
    let failure: unknown = new HoldfastError('unreachable', `${host} is unreachable`);
    for (const peer of this.#peers) {
      if (!peer.isConnected(host)) continue;
      try {
        return await peer.ask(host, type, body, historyLimits.requestTimeoutMs);
      } catch (error) {
        if (isError(error, 'bad-request')) throw error;
        failure = error;
      }
    }
    throw failure;
  }
}

/** The gap that a failed request leaves, before copies are considered. */
export function gapAfter(host: HostId, error: unknown): HistoryGap {
  const gap = { host, copiesOn: [], copiedUntil: null };
  if (isError(error, 'upgrade-required')) {
    const text = `${host} was not asked: the history of other hosts needs \`holdfast cluster upgrade finish\`.`;
    return { ...gap, reason: 'upgradePending', text };
  }
  return isError(error, 'bad-request')
    ? { ...gap, reason: 'olderRelease', text: `${host} runs a release that keeps no history.` }
    : { ...gap, reason: 'unreachable', text: `${host} does not answer.` };
}
