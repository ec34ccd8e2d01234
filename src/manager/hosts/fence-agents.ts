// `host fence-agent`: sets, shows, tests and removes the agent that HA uses to switch a silent host off.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import { assertFenceAgent, controllerOf } from '../../model/ha/fence-agent.ts';
import type { HostId } from '../../model/ids.ts';
import type { Precondition } from '../../model/settings/editor.ts';
import type { SettingWrite } from '../../model/settings/settings.ts';
import type {
  FenceAgentBody,
  FenceAgentReply,
  FenceAgentTestReply,
} from '../../schema/cluster/fence-agents.ts';
import { findHost } from '../cluster/maintenance/stop-check.ts';
import type { HostContext } from '../context/host.ts';
import { isOnline } from '../services/vm/views.ts';

/** A controller has room for few sessions. */
const maxTesters = 4;

export class FenceAgentAdmin {
  readonly #context: HostContext;

  constructor(context: HostContext) {
    this.#context = context;
  }

  show(name: string): FenceAgentReply {
    const { settings, fenceAgents } = this.#context;
    const host = findHost(this.#context, name);
    const stored = settings.get('fenceAgent', host);
    if (stored === null) return { host, fenceAgent: null, problem: null };
    const { agent, address, username, options } = stored;
    const fenceAgent = { agent, address, username, options };
    return { host, fenceAgent, problem: fenceAgents.problemOf(host) };
  }

  async set(
    name: string,
    body: FenceAgentBody,
    condition?: Precondition,
  ): Promise<FenceAgentTestReply & SettingWrite> {
    const { settings, random } = this.#context;
    const host = findHost(this.#context, name);
    const agent = { ...body, options: body.options ?? {}, id: random.id() };
    assertFenceAgent(agent);
    const saved = await settings.edit((set) => {
      for (const [other, its] of settings.all('fenceAgent')) {
        if (other === host || controllerOf(its) !== controllerOf(agent)) continue;
        throw new HoldfastError('name-in-use', `That controller is the one of ${other}`, {
          hint: 'Each host needs its own, or the wrong host would be switched off.',
        });
      }
      return set('fenceAgent', agent, host);
    }, condition);
    return { ...(await this.#tested(host)), ...saved };
  }

  async remove(name: string, condition?: Precondition): Promise<FenceAgentReply & SettingWrite> {
    const host = findHost(this.#context, name);
    const saved = await this.#context.settings.change('fenceAgent', () => null, host, condition);
    return { ...this.show(host), ...saved };
  }

  async test(name: string): Promise<FenceAgentTestReply> {
    const host = findHost(this.#context, name);
    if (this.#context.fenceAgents.has(host)) return this.#tested(host);
    throw new HoldfastError('conflict', `${host} has no fence agent`, {
      hint: advise`Set one: ${action('PUT /v1/hosts/:host/fence-agent', { host })}.`,
    });
  }

  /** Hosts that report a fault come first, so that they can withdraw it, and then the master, which would use the agent. */
  async #tested(host: HostId): Promise<FenceAgentTestReply> {
    const { ha, fenceAgents, isWitness, settings } = this.#context;
    const { checks } = fenceAgents;
    const online = ha.hosts().flatMap((it) => (isOnline(it) && it.host !== host ? it.host : []));
    const ranked = new Set([...checks.faultsOf(host).map(({ by }) => by), ha.master(), ...online]);
    const testers = [...ranked]
      .flatMap((one) => (one !== null && online.includes(one) && !isWitness(one) ? one : []))
      .slice(0, maxTesters)
      .sort();
    const results = await Promise.all(
      testers.map(async (from) => ({ from, ...(await checks.checkFrom(from, host)) })),
    );
    await settings.catchUp();
    return { ...this.show(host), results };
  }
}
