// A connection to the QEMU guest agent for commands, one at a time. The guest may say anything, so what is read is
// limited. After a timeout the connection is of no more use: a late answer would be taken for the next one.

import { randomInt } from 'node:crypto';
import { connect, type Socket } from 'node:net';
import { HoldfastError } from '../../model/errors.ts';
import { agentLimits } from '../../model/vm/guest-agent.ts';
import type { Clock } from '../../ports/clock.ts';
import { LineReader } from '../lines.ts';
import { stringClipper } from './string-clipper.ts';

/** The base64 of a little more than the limit of output, so that a cut can be noticed. */
const maxStringLength = 4 * Math.ceil((agentLimits.maxOutputBytes + 1) / 3);
/** Above the base64 of 2 x 16 MiB, the most that the agent sends. */
const maxReadBytes = 48 * 1024 * 1024;
const maxKeptBytes = 1024 * 1024;
const maxErrorLength = 200;

export type AgentReply = { readonly value: unknown } | { readonly error: string };

export class AgentSession {
  readonly #socket: Socket;
  readonly #clip = stringClipper(maxStringLength);
  readonly #lines = new LineReader(maxKeptBytes);
  readonly #clock: Clock;
  #onReply: ((reply: AgentReply | null) => void) | null = null;
  #keptBytes = 0;
  #isClosed = false;

  private constructor(socket: Socket, clock: Clock) {
    this.#socket = socket;
    this.#clock = clock;
    socket.on('data', (bytes: Buffer) => this.#read(bytes));
    socket.on('error', () => this.close());
    socket.on('close', () => this.close());
  }

  /** Resolves when the agent has answered all that earlier connections have asked. */
  static async open(path: string, clock: Clock, timeoutMs: number): Promise<AgentSession> {
    const session = new AgentSession(connect(path), clock);
    // Large, so that no other answer looks like it, such as the number of file systems that were frozen.
    const id = randomInt(2 ** 32, 2 ** 47);
    const isOwn = (reply: AgentReply) => 'value' in reply && reply.value === id;
    await session.#ask({ execute: 'guest-sync', arguments: { id } }, timeoutMs, isOwn);
    return session;
  }

  /** Rejects with `timeout` if there is no answer. */
  ask(command: string, timeoutMs: number, args?: object): Promise<AgentReply> {
    return this.#ask({ execute: command, arguments: args }, timeoutMs, () => true);
  }

  /** Sends the pending command again, for an agent that has restarted. The connection is of no use for other commands then. */
  repeat(command: string): void {
    if (this.#onReply !== null) this.#write({ execute: command });
  }

  close(): void {
    this.#isClosed = true;
    this.#socket.destroy();
    this.#onReply?.(null);
  }

  #write(question: object): void {
    this.#socket.write(`${JSON.stringify(question)}\n`);
  }

  #read(bytes: Buffer): void {
    const kept = this.#clip(bytes);
    this.#keptBytes += kept.length;
    if (this.#socket.bytesRead > maxReadBytes || this.#keptBytes > maxKeptBytes)
      return this.close();
    for (const line of this.#lines.push(kept)) {
      const reply = replyIn(line);
      if (reply !== null) this.#onReply?.(reply);
    }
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
      else this.#write(question);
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
