// The requests that wait for an answer, by their numbers. This is not a Map, for the reason given in model/linked-list.ts, but
// a table whose places are used again. Each number belongs to one place, and a number whose place is taken is skipped.

const firstPlaces = 64;
const maxNumber = 0xffffffff;

export class Pending<Request extends { readonly requestId: number }> {
  #places: (Request | null)[] = emptyPlaces(firstPlaces);
  #count = 0;
  #last = 0;

  /** Returns the number for the next request. The table's size is a power of two, which makes finding a place fast. */
  nextId(): number {
    do this.#last = (this.#last % maxNumber) + 1;
    while (this.#places[this.#placeOf(this.#last)] !== null);
    return this.#last;
  }

  /** Adds a request whose number comes from `nextId`. */
  add(request: Request): void {
    this.#places[this.#placeOf(request.requestId)] = request;
    this.#count += 1;
    if (2 * this.#count > this.#places.length) this.#grow();
  }

  get(requestId: number): Request | null {
    const request = this.#places[this.#placeOf(requestId)] ?? null;
    return request?.requestId === requestId ? request : null;
  }

  /** Removes and returns the request; null if there is none, or no longer. */
  take(requestId: number): Request | null {
    const request = this.get(requestId);
    if (request === null) return null;
    this.#places[this.#placeOf(requestId)] = null;
    this.#count -= 1;
    return request;
  }

  all(): Request[] {
    const found = this.#places.flatMap((request) => request ?? []);
    return found.sort((a, b) => a.requestId - b.requestId);
  }

  #placeOf(requestId: number): number {
    return requestId & (this.#places.length - 1);
  }

  /** Doubles the table. No two requests meet in a place: numbers that differed in their last bits still differ when one
   * more bit counts. */
  #grow(): void {
    const requests = this.all();
    this.#places = emptyPlaces(2 * this.#places.length);
    for (const request of requests) this.#places[this.#placeOf(request.requestId)] = request;
  }
}

const emptyPlaces = (count: number) => Array.from({ length: count }, () => null);
