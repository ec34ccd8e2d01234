// The port of a guest's QEMU guest agent. It takes one connection at a time: the poller gives way to users' commands, and
// both give way to a freeze.

import type {
  AgentCommands,
  AgentOutcome,
  GuestAgent,
} from '../../ports/hypervisor/guest-agent.ts';
import { AgentPoller, type AgentPollerOptions } from './agent-poller.ts';
import { AgentSession } from './agent-session.ts';
import { shutdown, type Translation, translations } from './commands.ts';
import { Freezer, type FreezerOptions } from './freezer.ts';

const syncMs = 5000;
/** Long enough for a slow guest to send the largest output. */
const commandMs = 60_000;

type Outcome<Result> =
  | { readonly kind: 'done'; readonly result: Result }
  | Exclude<AgentOutcome, { readonly kind: 'done' }>;

interface AgentPortOptions extends AgentPollerOptions, Omit<FreezerOptions, 'polling'> {
  /** The agent got a command, and answers nothing else until it has carried that out. */
  readonly onCommand: () => void;
}

export class AgentPort implements GuestAgent {
  readonly #options: AgentPortOptions;
  readonly #poller: AgentPoller;
  readonly #freezer: Freezer;
  #isStarted = false;
  /** From the request to freeze until the freezer has closed its connection. */
  #isWithFreezer = false;
  #command: Promise<unknown> | null = null;
  /** That of the command, once the agent has answered on it. */
  #session: AgentSession | null = null;

  constructor(options: AgentPortOptions) {
    this.#options = options;
    this.#poller = new AgentPoller(options);
    const polling = {
      stop: () => {
        this.#isWithFreezer = true;
        this.#poller.stop();
      },
      start: () => {
        this.#isWithFreezer = false;
        this.#pollIfFree();
      },
    };
    this.#freezer = new Freezer({ ...options, polling });
  }

  get mayBeFrozen(): boolean {
    return this.#freezer.mayBeFrozen;
  }

  /** Begins to poll, after thawing a guest that an earlier daemon has left frozen. */
  start(): void {
    this.#isStarted = true;
    if (this.mayBeFrozen) void this.thaw();
    else this.#pollIfFree();
  }

  stop(): void {
    this.#isStarted = false;
    this.#poller.stop();
    this.#freezer.disconnect();
    this.#session?.close();
  }

  onReset(): void {
    this.#poller.forgetAddresses();
    this.#freezer.forget();
    this.#session?.close();
  }

  async freeze(maxMs: number, waitMs?: number): Promise<string | null> {
    this.#isWithFreezer = true;
    if (this.#command !== null) await this.#command;
    return this.#freezer.freeze(maxMs, waitMs);
  }

  thaw(): Promise<string | null> {
    return this.#freezer.thaw();
  }

  run<Name extends keyof AgentCommands>(
    name: Name,
    request: AgentCommands[Name]['request'],
  ): Promise<AgentOutcome<Name>> {
    return this.#run(translations[name], request);
  }

  /** Resolves with whether the agent may have got the request. It answers only if it fails. */
  async requestShutdown(): Promise<boolean> {
    const { kind } = await this.#run(shutdown, null);
    return kind !== 'notNow' && kind !== 'noAgent';
  }

  async #run<Request, Result>(
    translation: Translation<Request, Result>,
    request: Request,
  ): Promise<Outcome<Result>> {
    const why = this.#command === null ? this.#obstacle() : 'the guest agent is busy';
    if (why !== null) return { kind: 'notNow', why };
    const command = this.#send(translation, request);
    this.#command = command;
    const outcome = await command;
    this.#command = null;
    this.#pollIfFree();
    return outcome;
  }

  #obstacle(): string | null {
    if (!this.#isStarted || !this.#options.isRunning()) return 'the guest is paused';
    return this.#isWithFreezer || this.mayBeFrozen ? 'the guest is frozen' : null;
  }

  async #send<Request, Result>(
    command: Translation<Request, Result>,
    request: Request,
  ): Promise<Outcome<Result>> {
    const { path, clock, isPortOpen, onAnswer, onCommand } = this.#options;
    try {
      if (!(await isPortOpen())) return { kind: 'noAgent' };
      this.#poller.stop();
      this.#session = await AgentSession.open(path, clock, syncMs);
      const why = this.#obstacle();
      if (why !== null) return { kind: 'notNow', why };
      onCommand();
      const reply = await this.#session.ask(
        command.execute,
        commandMs,
        command.argumentsOf(request),
      );
      onAnswer();
      if ('error' in reply) return { kind: 'refused', why: reply.error };
      const result = command.resultOf((reply.value ?? {}) as Record<string, unknown>);
      if (result === undefined) return { kind: 'lost', why: "the guest agent's answer is invalid" };
      return { kind: 'done', result };
    } catch {
      const kind = this.#session === null ? 'notNow' : 'lost';
      return { kind, why: 'the guest agent does not answer' };
    } finally {
      this.#session?.close();
      this.#session = null;
    }
  }

  #pollIfFree(): void {
    if (this.#isStarted && !this.#isWithFreezer && this.#command === null) this.#poller.start();
  }
}
