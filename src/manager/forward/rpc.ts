// Sends a user's request to a proxy, and carries out those that arrive. A request is sent once and to one host, and the
// receiver hands it to its local manager, which does not forward. So it is carried out at most once, after one hop.

import type { Ha } from '../../ha/api.ts';
import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Peer } from '../../peer/peer.ts';
import { type TypedPeer, type TypedReply, typedPeer } from '../../peer/typed-peer.ts';
import type { Clock } from '../../ports/clock.ts';
import type {
  Arguments,
  Call,
  Calls,
  ForwardMessages,
  Method,
  Outcome,
  Result,
} from './messages.ts';

/** A request may take minutes, so the proxy sends keepalives, and only its silence is limited. */
const keepaliveMs = 1000;
const silenceTimeoutMs = 5000;

export interface ForwardRpcOptions {
  /** This host's peer on the HA network. */
  readonly peer: Peer;
  readonly ha: Pick<Ha, 'hasStalledSince'>;
  readonly clock: Clock;
}

export function isRead(method: Method): boolean {
  return method === 'showVm' || method === 'listSnapshots' || method === 'readMetadata';
}

export class ForwardRpc {
  readonly #options: ForwardRpcOptions;
  readonly #peer: TypedPeer<ForwardMessages>;
  readonly #local: Calls;

  constructor(options: ForwardRpcOptions, local: Calls) {
    this.#options = options;
    this.#peer = typedPeer<ForwardMessages>(options.peer);
    this.#local = local;
    this.#peer.on('forward.call', (_from, call, _payload, reply) => void this.#serve(call, reply));
  }

  /** Rejects with the request's own error, or with `outcome-unknown` if the proxy's answer to a change is lost. */
  async call<Name extends Method>(
    host: HostId,
    method: Name,
    args: Arguments<Name>,
  ): Promise<Result<Name>> {
    const outcome = await this.#peer
      .ask(host, 'forward.call', { method, args }, silenceTimeoutMs)
      .catch((cause: unknown) => {
        if (isRead(method)) throw cause;
        const text = `The request was forwarded to ${host}, which stopped answering`;
        throw new HoldfastError('outcome-unknown', text, { cause });
      });
    if (!('error' in outcome)) return outcome.value as Result<Name>;
    const { code, message, todo } = outcome.error;
    // The message may say "this host".
    throw new HoldfastError(code, `Forwarded to ${host}: ${message}`, { todo });
  }

  async #serve<Name extends Method>(
    { method, args }: Call<Name>,
    reply: TypedReply<Outcome>,
  ): Promise<void> {
    const { peer, ha, clock } = this.#options;
    const keepalive = (): void => {
      reply.working();
      if (reply.isAwaited()) timer = clock.after(keepaliveMs, keepalive);
    };
    let timer = clock.after(keepaliveMs, keepalive);
    try {
      // After a stall, drop queued requests: the user may have retried elsewhere.
      if (!isRead(method) && ha.hasStalledSince(clock.now())) {
        throw new HoldfastError('unreachable', `The daemon of ${peer.self} was stalled; try again`);
      }
      reply.ok({ value: await this.#local[method](...args) });
    } catch (error) {
      const { code, message, todo } = asHoldfastError(error);
      reply.ok({ error: { code, message, todo } });
    } finally {
      timer.cancel();
    }
  }
}
