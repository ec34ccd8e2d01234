// A client for QMP, the QEMU Machine Protocol: one JSON object per line over a Unix socket (QEMU's
// docs/interop/qmp-spec.rst). QEMU serves one client at a time. While it has another, the kernel accepts a new
// connection but QEMU sends no greeting, so connecting has a timeout too.
//
// After a request times out, its late reply is recognised by its ID and dropped. Unparsable lines are logged and
// skipped, because QEMU's output contains text from the guest.

import { HoldfastError, ifError } from '../../model/errors.ts';
import { valueOr } from '../../model/primitives/value-or.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Log } from '../../ports/log.ts';
import type { DriverEnvironment } from '../environment.ts';
import { LineSocket, type Pending } from '../line-socket.ts';
import { guestFailed } from '../run-files.ts';

export type QmpObject = Readonly<Record<string, unknown>>;

export interface QmpEvents {
  /** A command was sent that may take longer than usual. Returns the function to call at its end. */
  readonly busy?: (forMs: number) => () => void;
  /** Returns a promise if the command needs a check first, which rejects if it must not be sent. */
  readonly check?: (command: string, args: QmpObject) => Promise<void> | null;
  /** An event of QEMU, by its name (`SHUTDOWN`, `GUEST_PANICKED`, ...) and its data. */
  event(name: string, data: QmpObject): void;
  /** The connection has ended; all requests under way have failed. */
  closed(): void;
}

/** Far beyond what QEMU 7 to 10 say at once; its largest answers describe its own schema. */
const maxLineBytes = 4 * 1024 * 1024;
const defaultTimeoutMs = 5000;

function isObject(value: unknown): value is QmpObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** The value if it is a text, else `otherwise`. */
export function textOf(value: unknown, otherwise: string): string {
  return typeof value === 'string' ? value : otherwise;
}

/** Such as `10.0.2`, from the reply to `query-version`; null if it names none. */
export function versionIn(reply: unknown): string | null {
  const numbers = isObject(reply) && isObject(reply['qemu']) ? reply['qemu'] : {};
  const parts = [numbers['major'], numbers['minor'], numbers['micro']];
  return parts.every(Number.isInteger) ? parts.join('.') : null;
}

export class QmpClient {
  /** Of the binary that the process runs, which an update may have replaced since. */
  version: string | null = null;
  readonly #socket: LineSocket;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #events: QmpEvents;
  readonly #pending = new Map<number, Pending<unknown>>();
  #lastId = 0;
  #open = true;
  #greeted: (() => void) | null = null;

  private constructor(socket: LineSocket, clock: Clock, log: Log, events: QmpEvents) {
    this.#socket = socket;
    this.#clock = clock;
    this.#log = log;
    this.#events = events;
  }

  /**
   * Connects and negotiates. Rejects with `unreachable` where no QEMU listens, with `timeout` where it
   * does not greet in time: it is stopped, busy, or has another client.
   */
  static async connect(
    path: string,
    options: Pick<DriverEnvironment, 'clock' | 'log'> & {
      readonly timeoutMs?: number;
      /** The timeout for the first answer after the greeting. */
      readonly negotiationMs?: number;
    },
    events: QmpEvents,
  ): Promise<QmpClient> {
    const { clock, log, timeoutMs = defaultTimeoutMs, negotiationMs = timeoutMs } = options;
    const socket = await LineSocket.connect(path, { clock, timeoutMs, maxLineBytes });
    const client = new QmpClient(socket, clock, log, events);
    let ready = false;
    await new Promise<void>((resolve, reject) => {
      const timer = clock.after(timeoutMs, () => {
        socket.close();
        reject(new HoldfastError('timeout', `QEMU is not responding at ${path}`));
      });
      client.#greeted = () => {
        timer.cancel();
        resolve();
      };
      socket.handle({
        line: (text) => client.#onLine(text),
        closed: () => {
          timer.cancel();
          reject(new HoldfastError('unreachable', `QEMU closed ${path}`));
          client.#onClosed(ready);
        },
      });
    });
    try {
      await client.execute('qmp_capabilities', {}, negotiationMs);
    } catch (error) {
      socket.close();
      throw error;
    }
    ready = true;
    return client;
  }

  /** Executes one command and resolves with its result; rejects with `guest-failed` if QEMU refuses. */
  execute(command: string, args: QmpObject = {}, timeoutMs = defaultTimeoutMs): Promise<unknown> {
    const run = (): Promise<unknown> => this.#execute(command, args, timeoutMs);
    return this.#events.check?.(command, args)?.then(run) ?? run();
  }

  #execute(command: string, args: QmpObject, timeoutMs: number): Promise<unknown> {
    if (!this.#open) {
      return Promise.reject(
        new HoldfastError('unreachable', `QEMU is disconnected; cannot send ${command}`),
      );
    }
    const result = this.#send(command, args, timeoutMs);
    // QEMU's main loop serves the guest's devices too, and may be blocked for as long as a command takes.
    const ended = timeoutMs > defaultTimeoutMs ? this.#events.busy?.(timeoutMs) : undefined;
    if (ended !== undefined) result.then(ended, ended);
    return result;
  }

  #send(command: string, args: QmpObject, timeoutMs: number): Promise<unknown> {
    const id = (this.#lastId += 1);
    return new Promise((resolve, reject) => {
      const timer = this.#clock.after(timeoutMs, () => {
        this.#pending.delete(id);
        reject(
          new HoldfastError('timeout', `QEMU did not respond to ${command} within ${timeoutMs} ms`),
        );
      });
      this.#pending.set(id, { command, timer, resolve, reject });
      this.#socket.write(JSON.stringify({ execute: command, arguments: args, id }));
    });
  }

  close(): void {
    this.#socket.close();
  }

  #onClosed(tell: boolean): void {
    this.#open = false;
    for (const [id, pending] of this.#pending) {
      this.#pending.delete(id);
      pending.timer.cancel();
      pending.reject(
        new HoldfastError('outcome-unknown', `QEMU disconnected during ${pending.command}`),
      );
    }
    if (tell) this.#events.closed();
  }

  #onLine(text: string): void {
    const message = valueOr((): unknown => JSON.parse(text), undefined);
    if (!isObject(message)) {
      this.#log.warn('QEMU sent a line that is not a QMP message', { text: text.slice(0, 200) });
    } else if ('QMP' in message) {
      this.version = isObject(message['QMP']) ? versionIn(message['QMP']['version']) : null;
      this.#greeted?.();
    } else if (typeof message['event'] === 'string') {
      const data = message['data'];
      this.#events.event(message['event'], isObject(data) ? data : {});
    } else {
      this.#onAnswer(message);
    }
  }

  #onAnswer(message: QmpObject): void {
    const pending = this.#pending.get(message['id'] as number);
    if (pending === undefined) {
      this.#log.debug('QEMU replied to a request that has timed out', {
        id: JSON.stringify(message['id']),
      });
      return;
    }
    this.#pending.delete(message['id'] as number);
    pending.timer.cancel();
    if ('return' in message) {
      pending.resolve(message['return']);
      return;
    }
    const error = message['error'];
    const reason = isObject(error) ? error['desc'] : undefined;
    pending.reject(
      guestFailed(`QEMU refused ${pending.command}: ${textOf(reason, 'no reason given')}`),
    );
  }
}

/** Ignores that QEMU has refused a command. */
export const ifRefused = ifError('guest-failed', undefined);
