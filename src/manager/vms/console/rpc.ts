// Sends and serves the console requests between hosts, with keepalives and limits. Each viewer has at most one read and
// one write outstanding. That is the flow control: a viewer that stalls stops asking, and no viewer puts more than one
// chunk per direction ahead of a heartbeat.

import { errorData, errorFrom, HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { HostId } from '../../../model/ids.ts';
import { type Caller, WithPayload } from '../../../peer/api.ts';
import { noPayload } from '../../../peer/frame.ts';
import type { Peer } from '../../../peer/peer.ts';
import { type Outcome, type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import type { ConsoleCalls, ConsoleMessages } from './messages.ts';

/** The largest payload of a message. */
export const chunkBytes = 32 * 1024;

/** A host that is silent for this long counts as unreachable. A handler that takes longer sends keepalives. */
const silenceTimeoutMs = 3000;
const keepaliveMs = 1000;
/** Requests that one host works on at a time. Each holds at most one chunk. */
export const maxPendingRequests = 256;

export type RequestOf<Type extends keyof ConsoleCalls> = Readonly<ConsoleCalls[Type]['request']>;

export interface Answer<Type extends keyof ConsoleCalls> {
  readonly body: ConsoleCalls[Type]['reply'];
  readonly payload: Uint8Array;
}

export const done = { body: null, payload: noPayload } as const;

export class ConsoleRpc {
  readonly #peer: TypedPeer<ConsoleMessages>;
  #pending = 0;

  constructor(peer: Peer) {
    this.#peer = typedPeer<ConsoleMessages>(peer);
  }

  call<Type extends keyof ConsoleCalls>(
    host: HostId,
    type: Type,
    request: ConsoleCalls[Type]['request'],
    payload: Uint8Array = noPayload,
  ): Promise<Answer<Type>> {
    return new Promise((resolve, reject) => {
      this.#peer.request(host, type, request, payload, silenceTimeoutMs, (error, body, bytes) => {
        if (error !== null) return reject(callFailure(host, error));
        const outcome: Outcome<Answer<Type>['body']> = body;
        if ('value' in outcome) resolve({ body: outcome.value, payload: bytes });
        else reject(errorFrom(outcome.error));
      });
    });
  }

  handle<Type extends keyof ConsoleCalls>(
    type: Type,
    handler: (request: RequestOf<Type>, payload: Uint8Array, from: HostId) => Promise<Answer<Type>>,
  ): void {
    const answer = async (request: RequestOf<Type>, { from, payload }: Caller) => {
      this.#pending += 1;
      try {
        if (this.#pending > maxPendingRequests && type !== 'console.close')
          throw overloaded(this.#peer.self);
        const response = await handler(request, payload, from);
        return new WithPayload({ value: response.body }, response.payload);
      } catch (error) {
        return { error: errorData(error, 'internal') };
      } finally {
        this.#pending -= 1;
      }
    };
    this.#peer.serve(type, answer, { keepaliveMs });
  }
}

export function overloaded(host: HostId): HoldfastError {
  return new HoldfastError('no-capacity', `Too many consoles are open on ${host}`, {
    hint: 'Close some of them and try again.',
  });
}

function callFailure(host: HostId, cause: HoldfastError): HoldfastError {
  return new HoldfastError('unreachable', `Host ${host} is unreachable`, {
    cause,
    hint: advise`Run ${action('GET /v1/hosts')} to see its state.`,
  });
}
