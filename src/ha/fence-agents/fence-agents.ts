// Switches a silent host off through its fence agent, as a proof that none of its writes can still reach shared storage.
// See docs/internals/protocols/fence-agents.md.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { type FenceAgent, type FenceFault, isLasting } from '../../model/ha/fence-agent.ts';
import type { HostId } from '../../model/ids.ts';
import { Agreement } from './agreement.ts';
import { AgentChecks, type Finding, otherMachine } from './checks.ts';
import type { FenceOptions } from './options.ts';

const listenMs = 100;

export class FenceAgents {
  readonly checks: AgentChecks;
  readonly #options: FenceOptions;
  readonly #agreement: Agreement;
  /** The attempts whose agent has not been started yet. Only these may serve a further caller. */
  readonly #pending = new Map<HostId, Promise<void>>();
  /** The hosts for which the last attempt has failed. */
  readonly #failing = new Set<HostId>();

  constructor(options: FenceOptions) {
    this.#options = options;
    this.#agreement = new Agreement(options);
    this.checks = new AgentChecks(options);
  }

  has(host: HostId): boolean {
    return this.#options.settings.get('fenceAgent', host) !== null;
  }

  /** Whether a prediction may count on the host's agent. HA still tries one that has failed. */
  works(host: HostId): boolean {
    return this.has(host) && this.problemOf(host) === null;
  }

  /** The fault that tells most about the host's agent. */
  faultOf(host: HostId): (FenceFault & { readonly by: HostId }) | undefined {
    // A host that is down cannot withdraw its report.
    const faults = this.checks
      .faultsOf(host)
      .filter((it) => isLasting(it) || this.#options.isHeard(it.by));
    return (
      faults.find((it) => it.isOtherMachine) ??
      faults.find(isLasting) ??
      faults.find((it) => it.wasSwitchingOff) ??
      faults[0]
    );
  }

  /** Why the host's agent is not expected to work, as a sentence without its full stop. Null if nothing is known, or
   * the host has no agent. */
  problemOf(host: HostId): string | null {
    const { members } = this.#options;
    if (!this.has(host)) return null;
    if (members().length < 3)
      return `The fence agent of ${host} is never used, since the other hosts are no majority`;
    const fault = this.faultOf(host);
    if (fault === undefined) return null;
    return `The fence agent of ${host} does not work from ${fault.by}. ${fault.text}`;
  }

  /** Resolves when an agent that was started after this call has reported that the host is off. Rejects at once while
   * the host is heard or most hosts do not agree, and may then be called again. The host stays off. `isWanted` is asked just
   * before the agent starts. */
  switchOff(host: HostId, isWanted = () => true): Promise<void> {
    return this.#pending.getOrInsertComputed(host, () => this.#attempt(host, isWanted));
  }

  async #attempt(host: HostId, isWanted: () => boolean): Promise<void> {
    let agent: FenceAgent;
    try {
      await this.#agreement.reach(host);
      await this.#options.settings.catchUp();
      await this.#agreement.bind(host);
      if (!isWanted()) throw new HoldfastError('conflict', `No VM waits for ${host} any more`);
      agent = this.#trustedAgentOf(host);
    } finally {
      this.#pending.delete(host);
    }
    const { emit, self } = this.#options;
    const finding = await this.#run(host, agent);
    if (finding === null) {
      this.#failing.delete(host);
      const text = `${host} was silent, and its fence agent has confirmed to ${self} that it is off. It stays off until you switch it on.`;
      return emit('host.switchedOff', text, undefined, { host, agent: agent.agent });
    }
    const text = `${self} cannot switch ${host} off. ${finding.text}`;
    if (!this.#failing.has(host)) emit('host.switchOffFailed', text, undefined, { host });
    this.#failing.add(host);
    throw new HoldfastError('unreachable', text);
  }

  /** Resolves with null if the host is off. A slow controller must not switch off a host that has returned meanwhile. */
  async #run(host: HostId, agent: FenceAgent): Promise<Finding | null> {
    const { devices, clock, isHeard } = this.#options;
    const returned = new AbortController();
    const listen = (): void => {
      if (isHeard(host)) returned.abort();
      else timer = clock.after(listenMs, listen);
    };
    let timer = clock.after(listenMs, listen);
    let finding: Finding | null = null;
    try {
      await devices.switchOff(agent, returned.signal);
      if (isHeard(host) && (await this.checks.answers(host))) finding = otherMachine(host);
      else finding = await this.checks.wrongVictim(host, this.#agreement.bystanders(host));
    } catch (error) {
      if (returned.signal.aborted)
        return { text: `${host} is back, but its controller may have the order already` };
      finding = { text: asHoldfastError(error, 'unreachable').message };
    } finally {
      timer.cancel();
    }
    this.checks.recordAttempt(host, agent, finding).catch(() => {}); // the next attempt records it again
    return finding;
  }

  #trustedAgentOf(host: HostId): FenceAgent {
    const agent = this.#options.settings.get('fenceAgent', host);
    if (agent === null) throw new HoldfastError('conflict', `${host} has no fence agent`);
    if (this.checks.faultsOf(host).some((fault) => fault.isOtherMachine))
      throw new HoldfastError('conflict', `The fence agent of ${host} controls another machine`);
    return agent;
  }
}
