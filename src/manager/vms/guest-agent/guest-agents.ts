// What users ask of a guest's agent. Each command goes to the host that runs the VM at that moment, so the wait for a
// program outlasts a migration or a freeze. These are not tasks, because viewers can read tasks.

import { HoldfastError, reworded } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { VmId } from '../../../model/ids.ts';
import { backoffMs } from '../../../model/primitives/backoff.ts';
import { agentLimits } from '../../../model/vm/guest-agent.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import { pause } from '../../../ports/clock.ts';
import type {
  AgentCommands,
  AgentOutcome,
  ProgramEnd,
} from '../../../ports/hypervisor/guest-agent.ts';
import type { ExecRequestBody, GuestPasswordBody } from '../../../schema/vm/guest-agent.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { hostOf } from '../../services/vm/views.ts';
import { notRunning } from '../console/server.ts';
import type { AgentCall, GuestAgentMessages } from './messages.ts';

const retry = { minMs: 100, maxMs: 1000 };
const silenceTimeoutMs = 5000;
const keepaliveMs = 1000;
/** These may be repeated when their answer is lost. */
const questions: readonly (keyof AgentCommands)[] = ['info', 'status'];

interface Target {
  readonly vm: VmId;
  readonly vmName: string;
  readonly deadlineMs: number;
}

export class GuestAgents {
  readonly #context: VmContext;
  readonly #network: AnyNetwork<GuestAgentMessages>;

  constructor(context: VmContext) {
    this.#context = context;
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('guestAgent.run', (call) => this.#runHere(call), { keepaliveMs });
  }

  async ping(nameOrId: string, timeoutMs?: number): Promise<{ readonly version: string }> {
    return this.#run(await this.#target(nameOrId, timeoutMs), 'info', null);
  }

  async setPassword(
    nameOrId: string,
    { user, password, timeoutMs }: GuestPasswordBody,
  ): Promise<void> {
    await this.#run(await this.#target(nameOrId, timeoutMs), 'setPassword', { user, password });
  }

  async exec(nameOrId: string, request: ExecRequestBody): Promise<ProgramEnd> {
    const { program, args = [], input = '', timeoutMs } = request;
    const target = await this.#target(nameOrId, timeoutMs);
    const { pid } = await this.#run(target, 'exec', { program, args, input });
    const hint = 'Look in the guest before you run it again.';
    try {
      let polls = 0;
      do {
        const end = await this.#run(target, 'status', { pid });
        if (end !== null) return end;
      } while (await this.#waitToRetry(target, polls++));
    } catch (error) {
      throw reworded(
        error,
        (why) => `The program was started with pid ${pid}, and its result is unknown. ${why}`,
        hint,
      );
    }
    const text = `The program has not ended in time. It goes on in VM ${target.vmName} with pid ${pid}`;
    throw new HoldfastError('timeout', text, { hint });
  }

  async #target(
    nameOrId: string,
    timeoutMs: number = agentLimits.defaultTimeoutMs,
  ): Promise<Target> {
    const { storage, views, clock } = this.#context;
    // A host that has just started may not know the VM yet.
    await storage.caughtUp();
    const { vm, name } = views.find(nameOrId);
    return { vm, vmName: name, deadlineMs: clock.now() + timeoutMs };
  }

  /** Resolves with false if the time is up. */
  async #waitToRetry({ deadlineMs }: Target, attempts: number): Promise<boolean> {
    const { clock } = this.#context;
    if (this.#context.isStopping()) throw new HoldfastError('stopped', 'The daemon is stopping');
    const leftMs = deadlineMs - clock.now();
    if (leftMs > 0) await pause(clock, Math.min(leftMs, backoffMs(retry, attempts)));
    return leftMs > 0;
  }

  async #run<Name extends keyof AgentCommands>(
    target: Target,
    name: Name,
    request: AgentCommands[Name]['request'],
  ): Promise<AgentCommands[Name]['result']> {
    const { vm, vmName } = target;
    for (let attempts = 0; ; attempts++) {
      const outcome = await this.#send({ vm, name, request });
      if (outcome.kind === 'done') return outcome.result;
      if (outcome.kind === 'noAgent') {
        throw new HoldfastError('conflict', `VM ${vmName} runs no guest agent`, {
          hint: 'Install and start qemu-guest-agent in the guest, or wait until it has booted.',
        });
      }
      if (outcome.kind === 'refused') {
        throw new HoldfastError(
          'conflict',
          `The guest agent of VM ${vmName} reports: ${outcome.why}`,
        );
      }
      if (outcome.kind === 'lost' && !questions.includes(name)) {
        throw new HoldfastError(
          'outcome-unknown',
          `The command was sent to VM ${vmName}, but ${outcome.why}`,
        );
      }
      if (!(await this.#waitToRetry(target, attempts))) {
        throw new HoldfastError('timeout', `Timed out waiting for VM ${vmName}: ${outcome.why}`, {
          hint: advise`Run ${action('GET /v1/vms/:vm', { vm: vmName })} to see its state.`,
        });
      }
    }
  }

  async #send<Name extends keyof AgentCommands>(
    call: AgentCall<Name>,
  ): Promise<AgentOutcome<Name>> {
    const { views, self } = this.#context;
    const view = views.find(call.vm);
    const host = hostOf(views, view);
    if (host === self) return this.#runHere(call);
    if (host === null && views.powerWhenNotRunning(view) === 'off') throw notRunning(view.name);
    // Not `AnyNetwork.ask`, which would repeat the command on the other network.
    const peer = this.#network.peers.find((one) => host !== null && one.isConnected(host));
    if (host === null || peer === undefined)
      return { kind: 'notNow', why: 'no reachable host runs it' };
    try {
      return await peer.ask(host, 'guestAgent.run', call, silenceTimeoutMs);
    } catch {
      return { kind: 'lost', why: `${host} does not answer` };
    }
  }

  async #runHere<Name extends keyof AgentCommands>(
    call: AgentCall<Name>,
  ): Promise<AgentOutcome<Name>> {
    const guest = this.#context.runner.guest(call.vm);
    if (guest === null) return { kind: 'notNow', why: 'it is starting, stopping or migrating' };
    return guest.agent?.run(call.name, call.request) ?? { kind: 'noAgent' };
  }
}
