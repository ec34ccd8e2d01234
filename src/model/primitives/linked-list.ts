// A queue from which any item can be removed at any time. A Set does the same, but is the wrong choice when many
// thousand items come and go per second. V8 then moves the entries of a Set or a Map to a new table again and again,
// and each old table keeps pointing to the next one. As soon as one of these tables reaches the old generation,
// everything behind it counts as alive until the next full collection, together with all that was in it. Of the garbage
// of a disk's requests a fifth survived, and a small read cost 30 us of processor time instead of 17.

/** The links of an item, which are part of the item itself. Both are null in a new item. */
export interface ListNode {
  /** Null: the item is in no list. */
  previous: ListNode | null;
  next: ListNode | null;
}

export class LinkedList<Item extends ListNode> {
  /** A sentinel before the first item. */
  readonly #head: ListNode = { previous: null, next: null };
  #last = this.#head;

  get first(): Item | null {
    return this.#head.next as Item | null;
  }

  after(item: Item): Item | null {
    return item.next as Item | null;
  }

  /** Whether the item is in this list. Only valid for an item that is never in another list. */
  has(item: Item): boolean {
    return item.previous !== null;
  }

  add(item: Item): void {
    item.previous = this.#last;
    this.#last.next = item;
    this.#last = item;
  }

  /** Returns false if the item is in no list. */
  remove(item: Item): boolean {
    const { previous, next } = item;
    if (previous === null) return false;
    previous.next = next;
    if (next === null) this.#last = previous;
    else next.previous = previous;
    // Otherwise a dead item in the old generation would keep dead young ones alive.
    item.previous = null;
    item.next = null;
    return true;
  }

  /** Returns the items that are in the line now. */
  all(): Item[] {
    const found: Item[] = [];
    for (let item = this.#head.next; item !== null; item = item.next) found.push(item as Item);
    return found;
  }

  /** Empties the line and returns the items that were in it. */
  removeAll(): Item[] {
    const removed = this.all();
    for (const item of removed) this.remove(item);
    return removed;
  }
}
