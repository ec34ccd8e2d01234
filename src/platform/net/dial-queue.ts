// Limits the TLS handshakes that a host of a large cluster has under way. Sixty at once keep a starting daemon from
// sending heartbeats, and under load they all time out together.

import type { Socket } from 'node:net';
import type { Clock } from '../../ports/clock.ts';

const slots = 4;
/** Dead, distant and frozen hosts must not hold up the others. A dial goes on without its slot after these times. */
const connectWithinMs = 20;
const finishWithinMs = 500;

/** Returns null if the dial is no longer needed. */
type Dial = () => Socket | null;

export class DialQueue {
  readonly #clock: Clock;
  readonly #waiting: Dial[] = [];
  readonly #active = new Set<Socket>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  add(dial: Dial): void {
    this.#waiting.push(dial);
    this.#advance();
  }

  #advance(): void {
    while (this.#active.size < slots && this.#waiting.length > 0) {
      const socket = this.#waiting.shift()?.();
      if (socket) this.#hold(socket);
    }
  }

  #hold(socket: Socket): void {
    const clock = this.#clock;
    const release = () => {
      for (const timer of timers) timer.cancel();
      if (this.#active.delete(socket)) this.#advance();
    };
    const timers = [
      clock.after(connectWithinMs, () => clock.defer(() => socket.connecting && release())),
      clock.after(finishWithinMs, release),
    ];
    this.#active.add(socket);
    socket.once('secureConnect', release).once('close', release);
  }
}
