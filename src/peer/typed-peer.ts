// Typed messages between hosts. Each protocol has one map from message name to request and response type, in its
// `messages.ts`. Sender and receiver both use that map, so the compiler matches them.
//
// The types describe what the hosts of a cluster send; bodies are not validated when they arrive. A field that the
// last release does not send is optional in the map.

import type { ErrorData, HoldfastError } from '../model/errors.ts';
import type { HostId } from '../model/ids.ts';
import type { ServeOptions, Service } from './api.ts';
import type { Peer, Reply } from './peer.ts';

/** One entry of a message map. A one-way message has no response. */
export interface Message<Request, Response = null> {
  readonly request: Request;
  readonly response: Response;
}

/** A response that may be the request's error, for a sender that must tell that from a failure of the connection. */
export type Outcome<Value> = { readonly value: Value } | { readonly error: ErrorData };

export type MessageMap<M> = { readonly [Name in keyof M]: Message<unknown, unknown> };

export interface TypedReply<Response> extends Omit<Reply, 'ok'> {
  ok(body: Response, payload?: Uint8Array): void;
}

/** `body` is meaningful only if `error` is null. */
export type TypedDone<Response> = (
  error: HoldfastError | null,
  body: Response,
  payload: Uint8Array,
) => void;

export type TypedHandler<Entry extends Message<unknown, unknown>> = (
  from: HostId,
  body: Entry['request'],
  payload: Uint8Array,
  reply: TypedReply<Entry['response']>,
) => void;

/** A `Peer` that sends and receives the messages of one map. */
export interface TypedPeer<M extends MessageMap<M>>
  extends Omit<Peer, 'send' | 'sendAll' | 'request' | 'ask' | 'serve' | 'on'> {
  send<Name extends keyof M>(
    to: HostId,
    type: Name,
    body: M[Name]['request'],
    payload?: Uint8Array,
  ): void;
  sendAll<Name extends keyof M>(to: Iterable<HostId>, type: Name, body: M[Name]['request']): void;
  request<Name extends keyof M>(
    to: HostId,
    type: Name,
    body: M[Name]['request'],
    payload: Uint8Array,
    timeoutMs: number,
    done: TypedDone<M[Name]['response']>,
  ): void;
  ask<Name extends keyof M>(
    to: HostId,
    type: Name,
    body: M[Name]['request'],
    timeoutMs: number,
  ): Promise<M[Name]['response']>;
  serve<Name extends keyof M>(
    type: Name,
    service: Service<M[Name]['request'], M[Name]['response']>,
    options?: ServeOptions,
  ): void;
  on<Name extends keyof M>(type: Name, handler: TypedHandler<M[Name]>): void;
}

/** The same peer, typed for one protocol. This is where decoded JSON gets its type. */
export function typedPeer<M extends MessageMap<M>>(peer: Peer): TypedPeer<M> {
  return peer as unknown as TypedPeer<M>;
}
