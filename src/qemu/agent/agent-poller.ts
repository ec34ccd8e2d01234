// Polls the QEMU guest agent, if the guest has one; each reply counts as a heartbeat. The protocol is one JSON object
// per line (QEMU's docs/interop/qemu-ga.rst and qga/qapi-schema.json). `guest-sync` comes first, because replies to an
// earlier connection may arrive on this one. Then comes `guest-ping`, or the query for the guest's addresses in its
// place.
//
// It is not known whether a guest has an agent, and requests would pile up in a port that nobody reads. So only one
// request is outstanding, and a timeout closes the connection; the next connection starts over. A guest may also flood
// the port, so it is read only while a request is outstanding, and only up to a limit.

import { valueOr } from '../../model/primitives/value-or.ts';
import type { Clock, Timer } from '../../ports/clock.ts';
import { LineSocket } from '../line-socket.ts';
import { addressesIn } from './addresses.ts';

const pingMs = 5000;
/** Once addresses are known, one question in so many asks for them. */
const addressesEvery = 3;
/** A guest that has one processor of many may take its time. */
const answerMs = 10_000;
const addressesCommand = 'guest-network-get-interfaces';
const connectMs = 5000;
const maxLineBytes = 64 * 1024;
/** Limit for answers to the questions of earlier connections. */
const maxStaleLines = 100;
/** Limit for what is read per question, answers to earlier questions included. */
const maxHeardBytes = 1024 * 1024;

export interface AgentPollerOptions {
  readonly path: string;
  readonly clock: Clock;
  /** A guest that is not running is not asked, and its silence does not end the connection. */
  readonly isRunning: () => boolean;
  readonly onAnswer: () => void;
  /** Called when the guest's addresses have changed. */
  readonly onAddresses: (addresses: readonly string[]) => void;
}

export class AgentPoller {
  readonly #options: AgentPollerOptions;
  #isOn = false;
  #socket: LineSocket | null = null;
  #timer: Timer | null = null;
  /** Large, so that no other answer looks like it, such as the number of file systems that were thawed. */
  #lastSync = 2 ** 31;
  #isSynced = false;
  #staleLines = 0;
  #heardBytes = 0;
  /** Whether a question is open. */
  #isAsking = false;
  #addresses: readonly string[] = [];
  #questions = 0;
  /** It outlasts a connection, so that frequent commands do not put off the question for the addresses. */
  #pingAtMs: number | null = null;
  /** The open question is that for the addresses. */
  #asksAddresses = false;
  /** False once the answer to that question was too long. */
  #tellsAddresses = true;

  constructor(options: AgentPollerOptions) {
    this.#options = options;
  }

  start(): void {
    if (this.#isOn) return;
    this.#isOn = true;
    void this.#connect();
  }

  stop(): void {
    this.#isOn = false;
    this.#timer?.cancel();
    const socket = this.#socket;
    this.#socket = null;
    socket?.close();
  }

  /** To be called when the guest has been reset. */
  forgetAddresses(): void {
    this.#asksAddresses = false;
    this.#tellsAddresses = true;
    this.#setAddresses([]);
  }

  #setAddresses(addresses: readonly string[]): void {
    if (addresses.join() === this.#addresses.join()) return;
    this.#addresses = addresses;
    this.#options.onAddresses(addresses);
  }

  async #connect(): Promise<void> {
    const { path, clock } = this.#options;
    let socket: LineSocket;
    try {
      socket = await LineSocket.connect(path, { clock, timeoutMs: connectMs, maxLineBytes });
    } catch {
      return this.#later(pingMs, () => void this.#connect());
    }
    socket.handle({
      bytes: (count) => {
        this.#heardBytes += count;
        if (this.#heardBytes > maxHeardBytes) socket.pause();
        if (this.#asksAddresses && this.#heardBytes > maxLineBytes) this.#answerTooLong();
      },
      line: (text) => {
        if (this.#socket === socket) this.#heard(text);
      },
      closed: () => {
        if (this.#socket !== socket) return;
        this.#socket = null;
        this.#later(pingMs, () => void this.#connect());
      },
    });
    if (!this.#isOn || this.#socket !== null) return socket.close();
    this.#socket = socket;
    this.#isSynced = false;
    this.#staleLines = 0;
    this.#lastSync += 1;
    this.#ask('guest-sync', { id: this.#lastSync });
  }

  #ask(command: string, args?: Readonly<Record<string, number>>): void {
    const question = { execute: command, ...(args === undefined ? {} : { arguments: args }) };
    this.#isAsking = true;
    this.#asksAddresses = command === addressesCommand;
    this.#heardBytes = 0;
    this.#socket?.write(JSON.stringify(question));
    this.#socket?.resume();
    this.#await();
  }

  #await(): void {
    this.#later(answerMs, () => {
      if (this.#options.isRunning()) this.#socket?.close();
      else this.#await();
    });
  }

  #heard(text: string): void {
    if (!this.#isAsking) return; // it came with the answer
    if (!this.#isSynced && answerIn(text) !== this.#lastSync) {
      this.#staleLines += 1; // an answer to an earlier connection's question
      if (this.#staleLines >= maxStaleLines) this.#listenNoMore();
      return;
    }
    this.#isSynced = true;
    if (this.#asksAddresses) this.#setAddresses(addressesIn(answerIn(text)) ?? this.#addresses);
    this.#answered();
  }

  /** A guest with hundreds of interfaces sends a line that is dropped. It has answered all the same. */
  #answerTooLong(): void {
    this.#tellsAddresses = false;
    this.#answered();
  }

  #answered(): void {
    this.#asksAddresses = false;
    this.#listenNoMore();
    this.#options.onAnswer();
    const nowMs = this.#options.clock.now();
    this.#pingAtMs ??= nowMs + pingMs;
    this.#later(Math.max(0, this.#pingAtMs - nowMs), () => this.#ping());
  }

  /** Stops reading until the next question, or until the connection ends for want of an answer. */
  #listenNoMore(): void {
    this.#isAsking = false;
    this.#socket?.pause();
  }

  #ping(): void {
    if (!this.#options.isRunning()) return this.#later(pingMs, () => this.#ping());
    this.#questions += 1;
    this.#pingAtMs = null;
    const isDue = this.#addresses.length === 0 || this.#questions % addressesEvery === 0;
    this.#ask(this.#tellsAddresses && isDue ? addressesCommand : 'guest-ping');
  }

  #later(delayMs: number, what: () => void): void {
    this.#timer?.cancel();
    this.#timer = this.#options.clock.after(delayMs, () => {
      if (this.#isOn) what();
    });
  }
}

function answerIn(text: string): unknown {
  // A guest may say anything.
  return valueOr(
    () => (JSON.parse(text) as { readonly return?: unknown } | null)?.return,
    undefined,
  );
}
