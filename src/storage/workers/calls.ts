// Remote procedure calls between two threads of one daemon. Calls begin at the receiver in the order in which they were
// made, and have no timeout: a thread either answers or is stuck, which the watchdog finds out.

import type { ErrorData } from '../../model/errors.ts';
import { errorData, errorFrom, HoldfastError } from '../../model/errors.ts';
import type { Channel } from '../../ports/workers.ts';

type Procedures<P> = { readonly [Name in keyof P]: (...args: never[]) => unknown };

type Message =
  /** `id` is 0 if the caller wants no result. */
  | { readonly id: number; readonly name: string; readonly args: unknown[] }
  | { readonly id: number; readonly result: unknown }
  | { readonly id: number; readonly error: ErrorData };

/** `Remote`: the procedures of the other thread. Bytes among the arguments, or in a result that is an array, are
 * copied. */
export class Calls<Remote extends Procedures<Remote>> {
  readonly #channel: Channel;
  readonly #pending = new Map<
    number,
    { resolve(result: unknown): void; reject(error: HoldfastError): void }
  >();
  #lastId = 0;

  constructor(channel: Channel) {
    this.#channel = channel;
  }

  /** Serves this thread's procedures. Must be called once, before the next turn of the event loop. */
  serve<Local extends Procedures<Local>>(procedures: Local): void {
    const byName = procedures as unknown as Record<string, (...args: unknown[]) => unknown>;
    this.#channel.onMessage((received) => {
      const message = received as Message;
      if (!('name' in message)) return this.#settle(message);
      const run = () => byName[message.name]?.(...message.args);
      if (message.id === 0) run();
      else void this.#answer(message.id, run);
    });
  }

  /** Rejects with what the procedure has thrown. */
  call<Name extends keyof Remote & string>(
    name: Name,
    ...args: Parameters<Remote[Name]>
  ): Promise<Awaited<ReturnType<Remote[Name]>>> {
    return new Promise((resolve, reject) => {
      this.#lastId += 1;
      const id = this.#lastId;
      // Posting throws if an argument cannot be copied, and then no answer would remove the entry.
      this.#post(args, (copies) => ({ id, name, args: copies }));
      this.#pending.set(id, { resolve, reject });
    });
  }

  /** Calls a procedure without waiting. If it throws, its thread crashes. */
  notify<Name extends keyof Remote & string>(name: Name, ...args: Parameters<Remote[Name]>): void {
    this.#post(args, (copies) => ({ id: 0, name, args: copies }));
  }

  async #answer(id: number, run: () => unknown): Promise<void> {
    try {
      const returned = run();
      // A result that is ready is sent at once, so that no later message overtakes it.
      const result: unknown = returned instanceof Promise ? await returned : returned;
      if (Array.isArray(result)) this.#post(result, (copies) => ({ id, result: copies }));
      else this.#channel.post({ id, result }, []);
    } catch (thrown) {
      this.#channel.post({ id, error: errorData(thrown) }, []);
    }
  }

  #settle(message: Exclude<Message, { name: string }>): void {
    const caller = this.#pending.get(message.id);
    this.#pending.delete(message.id);
    if ('error' in message) caller?.reject(errorFrom(message.error));
    else caller?.resolve(message.result);
  }

  /** Bytes are often a small view of a pooled buffer. A channel would copy all of that, or share it with the pool. */
  #post(values: readonly unknown[], message: (copies: unknown[]) => Message): void {
    const moved: ArrayBuffer[] = [];
    const copies = values.map((value) => {
      if (!(value instanceof Uint8Array)) return value;
      const copy = new Uint8Array(value);
      if (copy.length > 0) moved.push(copy.buffer);
      return copy;
    });
    this.#channel.post(message(copies), moved);
  }
}
