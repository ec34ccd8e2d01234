// While the storage network is split, a request about a VM that this host cannot reach goes over the HA network to a
// host that can (docs/internals/protocols/forwarding.md). Without such a proxy this host tries, and says what is missing.
//
// A request is sent once and to one host, which does not forward it. So it is carried out at most once, after one hop.

import {
  errorData,
  errorFrom,
  HoldfastError,
  isError,
  reworded,
  withHint,
} from '../../../model/errors.ts';
import type { HostId } from '../../../model/ids.ts';
import { type Outcome, type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import type { VmPlacement } from '../../../storage/api/storage.ts';
import { assertAwakeSince, assertRequestIsFresh } from '../../stalls.ts';
import type { VmContext } from '../vm/context.ts';
import type { Call, ForwardMessages } from './messages.ts';
import { Proxies } from './proxies.ts';

/** A request may take minutes, so the proxy sends keepalives, and only its silence is limited. */
const keepaliveMs = 1000;
const silenceTimeoutMs = 5000;
/** The requests that change nothing. */
const reads = new Set(['showVm', 'listSnapshots', 'readMetadata', 'checkDiscard']);

export type VmCall<Args extends unknown[], Result> = (vm: string, ...args: Args) => Promise<Result>;

/** Rejects with the request's own error, or with `outcome-unknown` if the proxy's answer to a change is lost. */
export type Remote<Args extends unknown[], Result> = (
  proxy: HostId,
  ...args: Args
) => Promise<Result>;

export class Forwarding {
  readonly proxies: Proxies;
  readonly #context: VmContext;
  readonly #peer: TypedPeer<ForwardMessages>;
  readonly #offered = new Map<string, (args: readonly unknown[]) => unknown>();

  constructor(context: VmContext) {
    this.proxies = new Proxies(context);
    this.#context = context;
    this.#peer = typedPeer(context.peer);
    this.#peer.serve('forward.call', (call) => this.#carryOut(call), { keepaliveMs });
  }

  /** Returns `local` as a request that goes to a proxy if that helps. `method` is its name on the wire. Its first
   * argument is the name or id of a VM, and the others and the result must be JSON. */
  readonly routed = <Args extends unknown[], Result>(
    method: string,
    local: VmCall<Args, Result>,
  ): VmCall<Args, Result> => {
    const remote = this.offer(method, local);
    const viaProxy: typeof local = async (name, ...args) => {
      const search = this.proxies.routes([name]);
      const { host, vm } = (await (reads.has(method) ? search : this.awake(search)))(name);
      return host === null ? local(vm, ...args) : remote(host, vm, ...args);
    };
    return (name, ...args) => (this.proxies.mayHelp([name]) ? viaProxy : local)(name, ...args);
  };

  /** For a request that moves disk data through a socket on this machine: its error names the proxy. */
  onlyHere<Args extends unknown[], Result>(local: VmCall<Args, Result>): VmCall<Args, Result> {
    return (name, ...args) =>
      local(name, ...args).catch(async (error: unknown) => {
        const isCutOff = isError(error, 'inaccessible') || isError(error, 'unknown-vm');
        if (!isCutOff || !this.proxies.mayHelp([name])) throw error;
        const { host } = (await this.proxies.routes([name]))(name);
        throw host === null ? error : runThere(error, host);
      });
  }

  /** Lets other hosts call `local`. For a request that chooses its proxy by itself. */
  offer<Args extends unknown[], Result>(
    method: string,
    local: (...args: Args) => Result | Promise<Result>,
  ): Remote<Args, Result> {
    this.#offered.set(method, (args) => local(...(args as Args)));
    return (host, ...args) => this.#send(host, { method, args }) as Promise<Result>;
  }

  /** The user may have retried elsewhere if this host has stalled while it looked for a proxy. */
  async awake<Found>(search: Promise<Found>): Promise<Found> {
    const askedAtMs = this.#context.clock.now();
    const found = await search;
    assertAwakeSince(this.#context, askedAtMs);
    return found;
  }

  /** Placement fails before anything is created, so a second attempt does not repeat any of the first. */
  async creatorAfter(error: unknown, request: VmPlacement): Promise<HostId> {
    if (!isError(error, 'policy-unsatisfiable')) throw error;
    const host = await this.awake(this.proxies.forCreation(request));
    if (host === null) throw error;
    return host;
  }

  async #send(host: HostId, call: Call): Promise<unknown> {
    const outcome = await this.#peer
      .ask(host, 'forward.call', call, silenceTimeoutMs)
      .catch((cause: unknown) => {
        if (reads.has(call.method)) throw cause;
        const text = `The request was forwarded to ${host}, which stopped answering`;
        throw new HoldfastError('outcome-unknown', text, { cause });
      });
    if (!('error' in outcome)) return outcome.value;
    // The message may say "this host".
    throw reworded(errorFrom(outcome.error), (why) => `Forwarded to ${host}: ${why}`);
  }

  async #carryOut({ method, args }: Call): Promise<Outcome<unknown>> {
    try {
      if (!reads.has(method)) assertRequestIsFresh(this.#context);
      const local = this.#offered.get(method);
      if (local === undefined) throw new Error(`${method} cannot be forwarded`);
      return { value: await local(args) };
    } catch (error) {
      return { error: errorData(error) };
    }
  }
}

export function runThere(error: HoldfastError, host: HostId): HoldfastError {
  const hint = `Run the command on ${host}, which reaches more hosts on the storage network.`;
  return withHint(error, hint);
}
