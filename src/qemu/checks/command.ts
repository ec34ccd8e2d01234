// Checks that run a command in the guest's shell, through its agent.

import { backoffMs } from '../../model/primitives/backoff.ts';
import { checkLimits } from '../../model/vm/service-checks.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { AgentOutcome, GuestAgent, ProgramEnd } from '../../ports/hypervisor/guest-agent.ts';
import type { CheckOutcome } from '../../ports/hypervisor/service-checks.ts';

const retry = { minMs: 50, maxMs: 1000 };
/** The agent cannot kill a command. One that hangs is started again only after this time. */
const abandonAfterMs = 60_000;

export class CommandChecks {
  readonly #clock: Clock;
  readonly #agent: Pick<GuestAgent, 'run'>;
  /** By the text of the command. */
  readonly #running = new Map<string, { readonly pid: number; readonly sinceMs: number }>();

  constructor(clock: Clock, agent: Pick<GuestAgent, 'run'>) {
    this.#clock = clock;
    this.#agent = agent;
  }

  async run(command: string, isWindows: boolean): Promise<CheckOutcome> {
    const begunAtMs = this.#clock.now();
    for (const [text, { sinceMs }] of this.#running) {
      if (begunAtMs - sinceMs > abandonAfterMs) this.#running.delete(text);
    }
    for (let polls = 0; ; polls++) {
      const step = await this.#step(command, isWindows);
      if (step.kind === 'noAgent') return { kind: 'unknown', why: 'the guest runs no guest agent' };
      if (step.kind === 'refused') return { kind: 'unknown', why: 'the guest agent refuses it' };
      if (step.kind === 'lost') return { kind: 'unknown', why: step.why };
      if (step.kind === 'done' && step.result !== null) return outcomeOf(step.result);
      if (this.#clock.now() - begunAtMs >= checkLimits.timeoutMs) {
        return step.kind === 'done'
          ? { kind: 'failed', why: `it has not ended within ${checkLimits.timeoutMs / 1000} s` }
          : { kind: 'unknown', why: step.why };
      }
      await pause(this.#clock, backoffMs(retry, polls));
    }
  }

  /** Starts the command, or asks whether it has ended. */
  async #step(command: string, isWindows: boolean): Promise<AgentOutcome<'status'>> {
    const pid = this.#running.get(command)?.pid;
    if (pid !== undefined) {
      const status = await this.#agent.run('status', { pid });
      const goesOn = status.kind === 'notNow' || (status.kind === 'done' && status.result === null);
      if (!goesOn) this.#running.delete(command);
      return status;
    }
    const call = isWindows
      ? inCmd(command)
      : { program: '/bin/sh', args: ['-c', command], input: '' };
    const started = await this.#agent.run('exec', call);
    if (started.kind !== 'done') return started;
    this.#running.set(command, { pid: started.result.pid, sinceMs: this.#clock.now() });
    return { kind: 'done', result: null };
  }
}

/** The agent starts programs through GLib, which turns each `"` of an argument into `\"`, and cmd.exe does not know that
 * escape. So a first cmd.exe reads a quote from its input, and puts it into the command line of a second. The agent's `env`
 * is no way out, because it replaces the whole environment. */
function inCmd(command: string) {
  const program = 'cmd.exe';
  if (!command.includes('"')) return { program, args: ['/c', command], input: '' };
  // The first removes carets twice: when it parses the line, and when it expands `!Q!`.
  const escapes: Readonly<Record<string, string>> = { '"': '!Q!', '^': '^^^^', '!': '^^!' };
  const escaped = command.replace(/["^!&|<>]/g, (special) => escapes[special] ?? `^${special}`);
  // `/c` would remove the outer quotes of a line that begins with one.
  return { program, args: ['/v:on', '/c', `set /p Q=& cmd.exe /c @${escaped}`], input: '"\r\n' };
}

function outcomeOf({ exitCode, signal }: ProgramEnd): CheckOutcome {
  if (exitCode === 0) return { kind: 'passed' };
  if (exitCode === null) return { kind: 'failed', why: `signal ${signal}` };
  return { kind: 'failed', why: `exit status ${exitCode}`, exitCode };
}
