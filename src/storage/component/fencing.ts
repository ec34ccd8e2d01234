// Decides which writer a component serves: the last one that has fenced it, and none with an older fence. Fencing waits for
// the requests that older writers have in flight, so that none of them lands afterwards.

import { HoldfastError } from '../../model/errors.ts';
import { InFlight } from '../../model/primitives/in-flight.ts';
import { compareFences, type Fence } from '../../model/record.ts';
import type { Assembly } from './assemble.ts';

interface Parts extends Pick<Assembly, 'header' | 'blocks' | 'inFlight'> {
  readonly name: string;
  /** Must never repeat a token. */
  readonly newToken: () => string;
}

export class Fencing {
  /** The token of the current writer. Null: there is none. */
  token: string | null = null;
  /** The writer's reads. A device may take minutes to fail one, so closing the component does not wait for them. */
  readonly reading = new InFlight();
  readonly #parts: Parts;

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Resolves to the new token. `whenQuiet` runs when nothing is in flight, before the fence is stored. One call at a time. */
  async fence(fence: Fence, whenQuiet: (isNewWriter: boolean) => void): Promise<string> {
    const { name, header, blocks, inFlight, newToken } = this.#parts;
    if (compareFences(fence, header.meta.fence) < 0) {
      throw new HoldfastError(
        'fenced',
        `component ${name} has the newer fence ${header.meta.fence.epoch}.${header.meta.fence.open}`,
      );
    }
    this.token = null; // from here on no request of an older writer begins
    for (const requests of [inFlight, this.reading])
      if (!requests.isIdle) await new Promise<void>((resolve) => requests.idle(resolve));
    // The component may have been reopened meanwhile, and then the header belongs to the new instance. That does not
    // imply another writer, so the error is one that makes this writer retry.
    if (blocks.isClosed) throw this.closedMeanwhile();
    whenQuiet(compareFences(fence, header.meta.fence) > 0);
    await header.change({ fence });
    this.token = newToken();
    return this.token;
  }

  /** Null: the token is the current one, and the range lies in the component. */
  validate(token: string, offset = 0, length = 0): HoldfastError | null {
    if (this.token === null || token !== this.token) return this.fencedError();
    if (offset < 0 || offset + length > this.#parts.header.meta.sizeBytes) {
      const text = `range ${offset}+${length} is outside of ${this.#parts.name}`;
      return new HoldfastError('bad-request', text);
    }
    return null;
  }

  assertValid(token: string, offset = 0, length = 0): void {
    const invalid = this.validate(token, offset, length);
    if (invalid !== null) throw invalid;
  }

  closedMeanwhile(): HoldfastError {
    return new HoldfastError('unreachable', `component ${this.#parts.name} was closed meanwhile`);
  }

  fencedError(): HoldfastError {
    const text = `component ${this.#parts.name} was opened by another writer`;
    return new HoldfastError('fenced', text);
  }
}
