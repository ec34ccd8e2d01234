// Asks fence agents for the power state, in turn and on request, and publishes what this host finds wrong with them.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import { type FenceAgent, type FenceFault, fenceTimings } from '../../model/ha/fence-agent.ts';
import type { HostId } from '../../model/ids.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import type { CheckResult } from './messages.ts';
import type { FenceOptions } from './options.ts';

export type Finding = Omit<FenceFault, 'host' | 'setting'>;

export const otherMachine = (host: HostId): Finding => ({
  text: `It reports that the power is off while ${host} is up, so it controls another machine`,
  isOtherMachine: true,
});

export class AgentChecks {
  readonly #options: FenceOptions;
  readonly #recording = new Mutex();
  #turn = 0;

  constructor(options: FenceOptions) {
    this.#options = options;
    const { self, network, jobs, settings, isWitness } = options;
    network.serve('fence.check', ({ host }) => this.#check(host));
    network.serve('fence.ping', () => true);
    const job = jobs.start('fence-agent-checks', {
      intervalMs: fenceTimings.checkIntervalMs,
      isWanted: () => !isWitness(self) && settings.all('fenceAgent').size > 0,
      mayFail: true,
      run: () => this.#checkNext(),
    });
    settings.onChange(() => job.wake());
  }

  /** The faults of the host's present agent, with the hosts that have found them. */
  faultsOf(host: HostId): (FenceFault & { readonly by: HostId })[] {
    const { settings } = this.#options;
    const id = settings.get('fenceAgent', host)?.id;
    return [...settings.all('fenceFaults')].flatMap(([by, { faults }]) =>
      faults.filter(({ setting }) => setting === id).map((one) => ({ ...one, by: by as HostId })),
    );
  }

  async checkFrom(from: HostId, host: HostId): Promise<CheckResult> {
    const { network, timings } = this.#options;
    const timeoutMs = fenceTimings.runMs.status + 3 * timings.failAfterMs;
    return network.ask(from, 'fence.check', { host }, timeoutMs).catch((error: unknown) => {
      return { power: null, problem: asHoldfastError(error).message };
    });
  }

  async #check(host: HostId): Promise<CheckResult> {
    const { settings, devices, isHeard } = this.#options;
    const agent = settings.get('fenceAgent', host);
    if (agent === null) throw new HoldfastError('bad-request', `${host} has no fence agent`);
    const wasUp = isHeard(host);
    let power: CheckResult['power'] = null;
    let finding: Finding | null = null;
    try {
      power = await devices.power(agent);
      if (power === 'off' && wasUp && (await this.answers(host))) finding = otherMachine(host);
    } catch (error) {
      finding = { text: asHoldfastError(error, 'unreachable').message };
    }
    await this.#record(host, agent, finding);
    return { power, problem: this.#own(host)?.text ?? null };
  }

  /** Whether the host is up now. It is still heard for some seconds after its end, so only a reply shows that. */
  answers(host: HostId): Promise<boolean> {
    const { network, timings } = this.#options;
    return network.askOnAll(host, 'fence.ping', null, timings.failAfterMs).catch(() => false);
  }

  /** Finds a host that an order for `host` may have switched off instead: it is gone, and its own agent does not say "off". */
  async wrongVictim(host: HostId, bystanders: readonly HostId[]): Promise<Finding | null> {
    const { settings, devices } = this.#options;
    const areVictims = await Promise.all(
      bystanders.map(async (one) => {
        if (await this.answers(one)) return false;
        const agent = settings.get('fenceAgent', one);
        return agent === null || (await devices.power(agent).catch(() => null)) !== 'off';
      }),
    );
    const victim = bystanders[areVictims.indexOf(true)];
    if (victim === undefined) return null;
    const text = `${victim} fell silent at the order for ${host}, so the agent may control that machine`;
    return { text, isOtherMachine: true };
  }

  /** Records how an attempt to switch the host off has ended. */
  async recordAttempt(host: HostId, agent: FenceAgent, finding: Finding | null): Promise<void> {
    if (finding === null || finding.isOtherMachine) return this.#record(host, agent, finding, true);
    const cannotSwitch =
      this.#own(host)?.cannotSwitch !== true &&
      (await this.#options.devices.power(agent).catch(() => null)) === 'on';
    const text = `It reads the power state, but has failed to switch ${host} off: ${finding.text}`;
    const found = cannotSwitch ? ({ text, cannotSwitch } as const) : finding;
    return this.#record(host, agent, { ...found, wasSwitchingOff: true });
  }

  /** `hasSwitched`: the agent has just confirmed an order to switch off. */
  #record(host: HostId, agent: FenceAgent, finding: Finding | null, hasSwitched = false) {
    const { self, settings } = this.#options;
    return this.#recording.run(async () => {
      const before = this.#own(host);
      if (settings.get('fenceAgent', host)?.id !== agent.id) return;
      if (before?.isOtherMachine) return;
      if (before?.cannotSwitch && !hasSwitched && !finding?.isOtherMachine) return;
      const isFirstAttempt = finding?.wasSwitchingOff && !before?.wasSwitchingOff;
      if (before?.text === finding?.text && !isFirstAttempt) return;
      const faults = (settings.get('fenceFaults', self)?.faults ?? []).filter(
        (one) => one.host !== host && settings.get('fenceAgent', one.host)?.id === one.setting,
      );
      if (finding !== null) faults.push({ host, setting: agent.id, ...finding });
      await settings.set('fenceFaults', { faults }, self);
    });
  }

  #own(host: HostId): FenceFault | undefined {
    return this.faultsOf(host).find(({ by }) => by === this.#options.self);
  }

  /** Each host begins behind its own name, so that a controller gets about one login in each interval. */
  async #checkNext(): Promise<void> {
    const { self, members, settings } = this.#options;
    const all = members().toSorted();
    const at = all.indexOf(self);
    const others = [...all.slice(at + 1), ...all.slice(0, at)];
    const hosts = others.filter((host) => settings.get('fenceAgent', host) !== null);
    const next = hosts[this.#turn++ % hosts.length];
    for (const host of hosts) if (host === next || this.#own(host)) await this.#check(host);
  }
}
