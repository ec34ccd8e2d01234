// Remembers where a component's data is, because finding the end of a hole costs the read of the piece behind it. The hypervisor
// asks about a long hole in many steps, and looks ahead in between, so the last answer alone would not do.

const maxHoles = 64;

interface Hole {
  readonly from: number;
  readonly dataFrom: number;
  readonly dataEnd: number;
}

type Fetch = (from: number) => Promise<{ readonly offset: number; readonly bytes: Uint8Array }>;

export class KnownHoles {
  /** The one that was used last comes last. */
  readonly #holes = new Set<Hole>();

  /** Where the first piece of data begins that ends after `from`, which is the offset of a block. */
  async nextData(from: number, fetch: Fetch): Promise<number> {
    let hole = [...this.#holes].find((one) => from >= one.from && from < one.dataEnd);
    if (hole === undefined) {
      const { offset, bytes } = await fetch(from);
      hole = { from, dataFrom: offset, dataEnd: offset + bytes.length };
    }
    this.#holes.delete(hole);
    this.#holes.add(hole);
    for (const oldest of this.#holes) if (this.#holes.size > maxHoles) this.#holes.delete(oldest);
    return hole.dataFrom;
  }
}
