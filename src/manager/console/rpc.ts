// The console messages between hosts. All are requests of the viewer's host, and each viewer has at most one read and
// one write outstanding. That is the flow control: a viewer that stalls stops asking, and no viewer puts more than one
// chunk per direction ahead of a heartbeat.

import {
  asHoldfastError,
  type ErrorCode,
  errorCatalogue,
  HoldfastError,
} from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import { noPayload } from '../../peer/frame.ts';
import type { Peer, Reply } from '../../peer/peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type { ConsoleDevice, LogSource } from '../../ports/consoles.ts';

/** The largest payload of a message. */
export const chunkBytes = 32 * 1024;

/** A host that is silent for this long counts as unreachable. A handler that takes longer sends keepalives. */
const silenceTimeoutMs = 3000;
const keepaliveMs = 1000;
/** Requests that one host works on at a time. Each holds at most one chunk. */
export const maxPendingRequests = 256;

export type LogPosition = { readonly file: number; readonly offset: number };
export type ChannelKind = 'vnc' | 'screenshot';

interface Messages {
  /** Returns the end of a log, and when the VM last wrote to any log on this host; null if it has none. */
  'console.stat': {
    request: { vm: VmId; source: LogSource };
    reply: { end: LogPosition; modifiedMs: number | null };
  };
  /** Without `from`, reading begins at the last `lines` lines. With `wait`, the reply is held until there is data. */
  'console.log': {
    request: {
      vm: VmId;
      source: LogSource;
      from: LogPosition | null;
      lines: number;
      wait: boolean;
    };
    reply: { next: LogPosition; remainingBytes: number };
  };
  'console.check': { request: { vm: VmId; device: ConsoleDevice }; reply: null };
  'console.input': { request: { vm: VmId }; reply: null };
  /** The asker numbers its channels, so that it can close one whose opening was never answered. */
  'console.open': { request: { channel: number; vm: VmId; kind: ChannelKind }; reply: null };
  'console.read': { request: { channel: number; maxBytes: number }; reply: { ended: boolean } };
  'console.write': { request: { channel: number }; reply: null };
  'console.close': { request: { channel: number }; reply: null };
}

export type RequestOf<Type extends keyof Messages> = Readonly<Messages[Type]['request']>;

export interface Answer<Type extends keyof Messages> {
  readonly body: Messages[Type]['reply'];
  readonly payload: Uint8Array;
}

export const done = { body: null, payload: noPayload } as const;

/** Errors travel inside a reply. That keeps their advice, and leaves `bad-request` failures to mean one thing: the host
 * does not know the message. */
type Envelope =
  | { readonly value: JsonValue }
  | { readonly error: { readonly code: string; readonly message: string; readonly todo: string } };

export class ConsoleRpc {
  readonly #peer: Peer;
  readonly #clock: Clock;
  #pending = 0;

  constructor(peer: Peer, clock: Clock) {
    this.#peer = peer;
    this.#clock = clock;
  }

  call<Type extends keyof Messages>(
    host: HostId,
    type: Type,
    request: Messages[Type]['request'],
    payload: Uint8Array = noPayload,
  ): Promise<Answer<Type>> {
    return new Promise((resolve, reject) => {
      this.#peer.request(host, type, request, payload, silenceTimeoutMs, (error, body, bytes) => {
        if (error !== null) return reject(callFailure(host, error));
        const envelope = body as Envelope;
        if ('value' in envelope) {
          return resolve({ body: envelope.value as Answer<Type>['body'], payload: bytes });
        }
        const { code, message, todo } = envelope.error;
        const known = code in errorCatalogue ? (code as ErrorCode) : 'internal';
        reject(new HoldfastError(known, message, { todo }));
      });
    });
  }

  handle<Type extends keyof Messages>(
    type: Type,
    handler: (request: RequestOf<Type>, payload: Uint8Array, from: HostId) => Promise<Answer<Type>>,
  ): void {
    this.#peer.on(type, (from, body, payload, reply) => {
      if (this.#pending >= maxPendingRequests && type !== 'console.close') {
        return refuse(reply, overloaded(this.#peer.self));
      }
      void this.#answer(reply, () => handler(body as RequestOf<Type>, payload, from));
    });
  }

  async #answer(
    reply: Reply,
    work: () => Promise<{ readonly body: JsonValue; readonly payload: Uint8Array }>,
  ): Promise<void> {
    const keepalive = (): void => {
      reply.working();
      timer = this.#clock.after(keepaliveMs, keepalive);
    };
    let timer = this.#clock.after(keepaliveMs, keepalive);
    this.#pending += 1;
    try {
      const { body, payload } = await work();
      reply.ok({ value: body } satisfies Envelope, payload);
    } catch (error) {
      refuse(reply, asHoldfastError(error, 'internal'));
    } finally {
      this.#pending -= 1;
      timer.cancel();
    }
  }
}

export function overloaded(host: HostId): HoldfastError {
  return new HoldfastError('no-capacity', `Too many consoles are open on ${host}`, {
    todo: 'Close some of them and try again.',
  });
}

function refuse(reply: Reply, { code, message, todo }: HoldfastError): void {
  reply.ok({ error: { code, message, todo } } satisfies Envelope);
}

function callFailure(host: HostId, cause: HoldfastError): HoldfastError {
  if (cause.code === 'bad-request') {
    const text = `Host ${host} runs an older release of Holdfast that has no consoles`;
    return new HoldfastError('upgrade-required', text, { cause, todo: `Upgrade ${host}.` });
  }
  return new HoldfastError('unreachable', `Host ${host} is unreachable`, {
    cause,
    todo: 'Run `holdfast host list` to see its state.',
  });
}
