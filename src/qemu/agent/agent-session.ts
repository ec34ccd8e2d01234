// A connection to the QEMU guest agent for commands, one at a time. The guest may say anything, so what is read is
// limited. After a timeout the connection is of no more use: a late answer would be taken for the next one.

import { randomInt } from 'node:crypto';
import { HoldfastError } from '../../model/errors.ts';
import type { Clock } from '../../ports/clock.ts';
import { LineSocket } from '../line-socket.ts';

const maxLineBytes = 64 * 1024;
const maxReadBytes = 1024 * 1024;
const maxErrorLength = 200;

export type AgentReply = { readonly value: unknown } | { readonly error: string };

export class AgentSession {
  readonly #socket: LineSocket;
  readonly #clock: Clock;
  #onReply: ((reply: AgentReply | null) => void) | null = null;
  #readBytes = 0;
  #isClosed = false;

  private constructor(socket: LineSocket, clock: Clock) {
    this.#socket = socket;
    this.#clock = clock;
    socket.handle({
      bytes: (count) => {
        this.#readBytes += count;
        if (this.#readBytes > maxReadBytes) this.close();
      },
      line: (text) => {
        const reply = replyIn(text);
        if (reply !== null) this.#onReply?.(reply);
      },
      closed: () => this.close(),
    });
  }

  /** Resolves when the agent has answered all that earlier connections have asked. */
  static async open(path: string, clock: Clock, timeoutMs: number): Promise<AgentSession> {
    const socket = await LineSocket.connect(path, { clock, timeoutMs, maxLineBytes });
    const session = new AgentSession(socket, clock);
    // Large, so that no other answer looks like it, such as the number of file systems that were frozen.
    const id = randomInt(2 ** 32, 2 ** 47);
    const isOwn = (reply: AgentReply) => 'value' in reply && reply.value === id;
    await session.#ask({ execute: 'guest-sync', arguments: { id } }, timeoutMs, isOwn);
    return session;
  }

  /** Rejects with `timeout` if there is no answer. */
  ask(command: string, timeoutMs: number): Promise<AgentReply> {
    return this.#ask({ execute: command }, timeoutMs, () => true);
  }

  /** Sends the pending command again, for an agent that has restarted. The connection is of no use for other commands then. */
  repeat(command: string): void {
    if (this.#onReply !== null) this.#socket.write(JSON.stringify({ execute: command }));
  }

  close(): void {
    this.#isClosed = true;
    this.#socket.close();
    this.#onReply?.(null);
  }

  #ask(question: object, timeoutMs: number, isOwn: (reply: AgentReply) => boolean) {
    return new Promise<AgentReply>((resolve, reject) => {
      const timer = this.#clock.after(timeoutMs, () => this.close());
      this.#onReply = (reply) => {
        if (reply !== null && !isOwn(reply)) return;
        timer.cancel();
        this.#onReply = null;
        if (reply === null) reject(new HoldfastError('timeout', 'the guest agent does not answer'));
        else resolve(reply);
      };
      if (this.#isClosed) this.close();
      else this.#socket.write(JSON.stringify(question));
    });
  }
}

function replyIn(text: string): AgentReply | null {
  try {
    const said = JSON.parse(text) as { return?: unknown; error?: { desc?: unknown } };
    if ('return' in said) return { value: said.return };
    const { desc } = said.error ?? {};
    if (typeof desc !== 'string') return null;
    return { error: desc.replaceAll(/\p{C}/gu, ' ').slice(0, maxErrorLength) };
  } catch {
    return null;
  }
}
