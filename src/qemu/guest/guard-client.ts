// The daemon's client for the guard: starts guards and speaks their line protocol (docs/internals/protocols/guard.md). Replies
// arrive in the order of the commands. Unsolicited events begin with a word that no reply begins with.

import { HoldfastError } from '../../model/errors.ts';
import { type Spawned, spawnDetached } from '../../platform/linux/spawn.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { GuestAccess } from '../guest-access.ts';
import { LineSocket, type Pending } from '../line-socket.ts';
import { guestFailed } from '../run-files.ts';

export type GuardState = 'running' | 'pausing' | 'paused' | 'exiting' | 'exited';

/** How the guest's process ended. `isFenced`: the guard has killed it in place of a pause. */
export type GuestExit =
  { readonly code: number } | { readonly signal: number; readonly isFenced?: true };

export interface GuardStatus {
  readonly vm: string;
  readonly name: string;
  readonly epoch: number;
  readonly pid: number;
  readonly state: GuardState;
  readonly exit: GuestExit | null;
  /** Why the guest is paused; null if it is not. */
  readonly pause: 'deadline' | 'command' | null;
  readonly deadlineMs: number;
  /** CLOCK_BOOTTIME as the guard reads it. */
  readonly nowMs: number;
}

export interface GuardEvents {
  pausedByDeadline(): void;
  exited(exit: GuestExit): void;
  /** The connection has ended: the guard is gone, or gave this client's place to another one. */
  closed(): void;
}

const maxLineBytes = 1024;
/** The holder can block, and a reply that waited for it would hold up the deadlines behind it. */
const holderPollMs = 5;
const states: readonly string[] = ['running', 'pausing', 'paused', 'exiting', 'exited'];

function exitOf(text: string | undefined): GuestExit | null {
  if (text === 'fenced') return { signal: 9, isFenced: true };
  const match = /^(signal[: ])?(\d+)$/.exec(text ?? '');
  if (match === null) return null;
  return match[1] === undefined ? { code: Number(match[2]) } : { signal: Number(match[2]) };
}

function fieldsOf(words: readonly string[]): ReadonlyMap<string, string> {
  return new Map(
    words.map((word): [string, string] => {
      const at = word.indexOf('=');
      return at < 0 ? [word, ''] : [word.slice(0, at), word.slice(at + 1)];
    }),
  );
}

function stateOf(fields: ReadonlyMap<string, string>): GuardState {
  const state = fields.get('state') ?? '';
  if (!states.includes(state)) throw guestFailed(`the guard reported the unknown state "${state}"`);
  return state as GuardState;
}

interface GuardTimeouts {
  readonly timeoutMs: number;
  /** How much longer a kill may take. */
  readonly freeingMs?: () => number;
}

export class GuardClient {
  readonly #socket: LineSocket;
  readonly #clock: Clock;
  readonly #timeouts: GuardTimeouts;
  readonly #pending: Pending<ReadonlyMap<string, string>>[] = [];
  #open = true;

  private constructor(
    socket: LineSocket,
    clock: Clock,
    timeouts: GuardTimeouts,
    events: GuardEvents,
  ) {
    this.#socket = socket;
    this.#clock = clock;
    this.#timeouts = timeouts;
    socket.handle({
      line: (text) => this.#onLine(text, events),
      closed: () => {
        this.#open = false;
        for (const pending of this.#pending.splice(0)) {
          pending.timer.cancel();
          pending.reject(
            new HoldfastError('unreachable', `the guard disconnected during ${pending.command}`),
          );
        }
        events.closed();
      },
    });
  }

  /** Rejects with `unreachable` where no guard listens. */
  static async connect(
    path: string,
    options: GuardTimeouts & { readonly clock: Clock },
    events: GuardEvents,
  ): Promise<GuardClient> {
    const socket = await LineSocket.connect(path, { ...options, maxLineBytes });
    return new GuardClient(socket, options.clock, options, events);
  }

  async status(): Promise<GuardStatus> {
    const fields = await this.#ask('status');
    const number = (key: string): number => Number(fields.get(key));
    const pause = fields.get('pause');
    return {
      vm: fields.get('vm') ?? '',
      name: fields.get('name') ?? '',
      epoch: number('epoch'),
      pid: number('pid'),
      state: stateOf(fields),
      exit: exitOf(fields.get('exit')),
      pause: pause === 'deadline' || pause === 'command' ? pause : null,
      deadlineMs: number('deadline'),
      nowMs: number('now'),
    };
  }

  /** Sets a later deadline. It is rounded down, so that it never takes effect later than it was meant. */
  async extend(deadlineMs: number): Promise<GuardState> {
    return stateOf(await this.#ask(`extend ${Math.floor(deadlineMs)}`));
  }

  async resume(deadlineMs: number): Promise<GuardState> {
    return stateOf(await this.#ask(`resume ${Math.floor(deadlineMs)}`));
  }

  /** Resolves when the guest has stopped. One with `--stop-device` is killed instead, and still `exiting` then. */
  async pause(): Promise<GuardState> {
    return stateOf(await this.#ask('pause'));
  }

  /** Resolves when no process of the guest is left. */
  async kill(): Promise<void> {
    await this.#ask('kill', this.#timeouts.freeingMs?.());
  }

  /** Has the guard's holder take the guest's disk images. Resolves with whether it has done so in time. */
  async holdImages(): Promise<boolean> {
    const giveUpAtMs = this.#clock.now() + this.#timeouts.timeoutMs;
    let state = (await this.#ask('hold')).get('holder');
    while (state === 'busy' && this.#clock.now() < giveUpAtMs) {
      await pause(this.#clock, holderPollMs);
      state = (await this.#ask('holder')).get('holder');
    }
    return state === 'ready';
  }

  /** Whether the holder has waited for the requests of the guest, which has exited. */
  async hasDrained(): Promise<boolean> {
    return (await this.#ask('holder')).get('holder') === 'drained';
  }

  /** Ends a guard whose guest has exited. */
  async release(): Promise<void> {
    await this.#ask('release');
  }

  close(): void {
    this.#socket.close();
  }

  #ask(command: string, extraMs = 0): Promise<ReadonlyMap<string, string>> {
    if (!this.#open) {
      return Promise.reject(
        new HoldfastError('unreachable', `the guard is disconnected; cannot send ${command}`),
      );
    }
    return new Promise((resolve, reject) => {
      const giveUp = () => {
        if (!this.#pending.includes(pending)) return;
        reject(new HoldfastError('timeout', `the guard did not respond to ${command}`));
        // Answers are matched by their order, which is lost now, so the connection is of no more use.
        this.#socket.close();
      };
      // If this process itself was stopped, the answer has arrived and is read in this very turn.
      const timer = this.#clock.after(this.#timeouts.timeoutMs + extraMs, () =>
        this.#clock.defer(giveUp),
      );
      const pending = { command, timer, resolve, reject };
      this.#pending.push(pending);
      this.#socket.write(command);
    });
  }

  #onLine(text: string, events: GuardEvents): void {
    const [first, ...words] = text.split(' ');
    if (first === 'paused') {
      events.pausedByDeadline();
    } else if (first === 'exited') {
      const exit = exitOf(words.join(' '));
      if (exit !== null) events.exited(exit);
    } else {
      const pending = this.#pending.shift();
      if (pending === undefined) return;
      pending.timer.cancel();
      if (first === 'ok') pending.resolve(fieldsOf(words));
      else pending.reject(guestFailed(`the guard refused ${pending.command}: ${words.join(' ')}`));
    }
  }
}

export interface GuardStart extends Pick<GuestAccess, 'guardPath' | 'vm'> {
  readonly socket: string;
  readonly name: string;
  readonly epoch: number;
  readonly deadlineMs: number;
  readonly log: string;
  readonly cwd: string;
  /** Variables that the guest's process gets besides the daemon's. */
  readonly env?: NodeJS.ProcessEnv;
  /** The guard's options that confine the guest. */
  readonly jailOptions?: readonly string[];
  /** The guard's options for the UEFI variables and the TPM. */
  readonly firmwareOptions?: readonly string[];
  /** The guard's options for PCI devices. */
  readonly deviceOptions?: readonly string[];
  readonly cgroupOptions?: readonly string[];
  readonly command: readonly string[];
}

/** Starts a guard with its guest, in a session of its own, because it must survive this process. Resolves when the
 * guest's program has begun; rejects with the guard's reason. */
export async function startGuard(start: GuardStart): Promise<void> {
  const command = [
    start.guardPath,
    ...['--socket', start.socket, '--vm', start.vm, '--name', start.name],
    ...['--epoch', String(start.epoch), '--deadline-ms', String(Math.floor(start.deadlineMs))],
    ...(start.firmwareOptions ?? []),
    ...(start.deviceOptions ?? []),
    ...(start.cgroupOptions ?? []),
    ...['--log', start.log, ...(start.jailOptions ?? []), '--', ...start.command],
  ];
  let child: Spawned;
  try {
    child = spawnDetached(command, { cwd: start.cwd, env: { ...process.env, ...start.env } });
  } catch (error) {
    throw guestFailed(
      `cannot start the guard ${start.guardPath}: ${(error as Error).message}`,
      error,
    );
  }
  let said = '';
  for await (const text of child.output as AsyncIterable<string>) {
    said = (said + text).slice(-4096);
    if (/^ready \d+\n/m.test(said)) return;
  }
  const reason = said.trim() || `it exited with ${await child.exited}`;
  throw guestFailed(`the guard could not start VM ${start.name}: ${reason}`);
}
