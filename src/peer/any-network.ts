// A protocol whose requests may be repeated, and so can take whichever network reaches the host.

import { HoldfastError, isError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import type { Peer } from './api.ts';
import { type MessageMap, type TypedPeer, typedPeer } from './typed-peer.ts';

const isRefusal = (error: unknown): boolean =>
  !isError(error, 'timeout') && !isError(error, 'unreachable');

export class AnyNetwork<M extends MessageMap<M>> {
  /** In the order of preference. */
  readonly peers: readonly TypedPeer<M>[];

  constructor(peers: readonly Peer[]) {
    this.peers = peers.map((peer) => typedPeer<M>(peer));
  }

  reaches(host: HostId): boolean {
    return this.peers.some((peer) => peer.isConnected(host));
  }

  readonly serve: TypedPeer<M>['serve'] = (...service) => {
    for (const peer of this.peers) peer.serve(...service);
  };

  /** Rejects with the host's refusal, or with `unreachable` if it answers on no network. */
  readonly ask: TypedPeer<M>['ask'] = async (host, ...request) => {
    for (const peer of this.peers) {
      if (!peer.isConnected(host)) continue;
      try {
        return await peer.ask(host, ...request);
      } catch (error) {
        if (isRefusal(error)) throw error;
      }
    }
    throw new HoldfastError('unreachable', `${host} does not answer`);
  };

  /** Asks on all networks at once, so that a silent one costs no time. Rejects like `ask`. */
  readonly askOnAll: TypedPeer<M>['ask'] = (host, ...request) => {
    const connected = this.peers.filter((peer) => peer.isConnected(host));
    return Promise.any(connected.map((peer) => peer.ask(host, ...request))).catch(
      ({ errors }: AggregateError) => {
        throw errors.find(isRefusal) ?? new HoldfastError('unreachable', `${host} does not answer`);
      },
    );
  };
}
