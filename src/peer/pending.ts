// The requests that await a reply, by id. This is not a Map, for the reason given in model/primitives/linked-list.ts,
// but a table whose slots are reused. Each id maps to one slot, and an id whose slot is taken is skipped.

const firstSlots = 64;
const maxNumber = 0xffffffff;

export class Pending<Request extends { readonly requestId: number }> {
  #slots: (Request | null)[] = emptySlots(firstSlots);
  #count = 0;
  #last = 0;

  /** Returns the number for the next request. The table's size is a power of two, which makes finding a slot fast. */
  nextId(): number {
    do this.#last = (this.#last % maxNumber) + 1;
    while (this.#slots[this.#slotOf(this.#last)] !== null);
    return this.#last;
  }

  /** Adds a request whose number comes from `nextId`. */
  add(request: Request): void {
    this.#slots[this.#slotOf(request.requestId)] = request;
    this.#count += 1;
    if (2 * this.#count > this.#slots.length) this.#grow();
  }

  get(requestId: number): Request | null {
    const request = this.#slots[this.#slotOf(requestId)] ?? null;
    return request?.requestId === requestId ? request : null;
  }

  /** Removes and returns the request; null if there is none, or no longer. */
  take(requestId: number): Request | null {
    const request = this.get(requestId);
    if (request === null) return null;
    this.#slots[this.#slotOf(requestId)] = null;
    this.#count -= 1;
    return request;
  }

  all(): Request[] {
    const found = this.#slots.flatMap((request) => request ?? []);
    return found.sort((a, b) => a.requestId - b.requestId);
  }

  #slotOf(requestId: number): number {
    return requestId & (this.#slots.length - 1);
  }

  /** Doubles the table. No two requests collide: numbers that differed in their last bits still differ when one
   * more bit counts. */
  #grow(): void {
    const requests = this.all();
    this.#slots = emptySlots(2 * this.#slots.length);
    for (const request of requests) this.#slots[this.#slotOf(request.requestId)] = request;
  }
}

const emptySlots = (count: number) => Array.from({ length: count }, () => null);
