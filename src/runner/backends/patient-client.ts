// A Ceph client whose requests wait instead of failing, and which connects on first use. After a failure, such as the
// end of its worker, it opens the image again and repeats the request.

import { asHoldfastError, HoldfastError, isError } from '../../model/errors.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { OpenImage } from '../../ports/disk-provider.ts';

const retryMs = 1000;

export interface ClientSource {
  open(): Promise<OpenImage>;
  /** `isAnswered`: every request of the client has succeeded or was refused. Never rejects. */
  close(image: OpenImage, isAnswered: boolean): Promise<void>;
  onFailure(error: HoldfastError): void;
  /** Whether the request fails after all. `isOpen`: the error is that of the request, and not of `open`. */
  isFinal?(error: HoldfastError, isOpen: boolean): boolean;
}

interface Client {
  readonly image: OpenImage;
  unanswered: number;
}

export class PatientClient {
  /** Null once a request has succeeded. */
  failure: HoldfastError | null = null;
  readonly #clock: Clock;
  readonly #source: ClientSource;
  /** Each rejects a request that waits. */
  readonly #waiting = new Set<(error: HoldfastError) => void>();
  #opening: Promise<Client> | null = null;
  #isClosed = false;

  constructor(clock: Clock, source: ClientSource) {
    this.#clock = clock;
    this.#source = source;
  }

  /** `request` may be repeated. Rejects only after `close`, or with a final error. */
  run<Result>(request: (image: OpenImage) => Promise<Result>): Promise<Result> {
    const { promise, resolve, reject } = Promise.withResolvers<Result>();
    promise.catch(() => undefined); // `close` also rejects requests that nobody awaits any more
    this.#waiting.add(reject);
    void this.#repeat(request)
      .then(resolve, reject)
      .finally(() => this.#waiting.delete(reject));
    return promise;
  }

  /** Never rejects. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const reject of this.#waiting) reject(closedError());
    const opening = this.#opening;
    this.#opening = null;
    const client = await opening?.catch(() => undefined);
    if (client !== undefined) await this.#source.close(client.image, client.unanswered === 0);
  }

  async #repeat<Result>(request: (image: OpenImage) => Promise<Result>): Promise<Result> {
    while (!this.#isClosed) {
      this.#opening ??= this.#source.open().then((image) => ({ image, unanswered: 0 }));
      const opening = this.#opening;
      let client: Client | undefined;
      try {
        client = await opening;
        if (this.#opening !== opening) continue;
        client.unanswered += 1;
        const result = await request(client.image);
        client.unanswered -= 1;
        this.failure = null;
        return result;
      } catch (error) {
        if (this.#source.isFinal?.(asHoldfastError(error), client !== undefined)) throw error;
        // A request that a full pool has refused cannot arrive late, so its client stays.
        const refused = isError(error, 'disk-full') ? client : undefined;
        if (refused !== undefined) refused.unanswered -= 1;
        if (this.#opening === opening) {
          this.#report(asHoldfastError(error));
          if (refused === undefined) this.#giveUp(client);
        }
      }
      await pause(this.#clock, retryMs);
    }
    throw closedError();
  }

  #report(error: HoldfastError): void {
    if (this.failure === null) this.#source.onFailure(error);
    this.failure = error;
  }

  #giveUp(client: Client | undefined): void {
    this.#opening = null;
    if (client !== undefined) void this.#source.close(client.image, false);
  }
}

function closedError(): HoldfastError {
  return new HoldfastError('stopped', 'The image was closed');
}
