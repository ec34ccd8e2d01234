// Counts the anti-affinity labels of what has been put on each host, to tell in constant time where a rival is.

/** Anti-affinity labels; true for one that is required. Two holders of a label are rivals if either requires it. */
export type Labels = ReadonlyMap<string, boolean>;

export const noLabels: Labels = new Map();

export function areRivals(a: Labels, b: Labels): boolean {
  for (const [label, isRequired] of a) {
    if (isRequired ? b.has(label) : b.get(label) === true) return true;
  }
  return false;
}

/** The places that a holder of the label closes to its rivals: its own, and perhaps the others of its site. */
export type Cover<Place> = (label: string, place: Place) => readonly Place[];

export class LabelCounts<Place> {
  readonly #cover: Cover<Place>;
  readonly #counts = new Map<string, Map<Place, { all: number; required: number }>>();

  constructor(cover: Cover<Place>) {
    this.#cover = cover;
  }

  count(labels: Labels, place: Place, sign: 1 | -1): void {
    for (const [label, isRequired] of labels) {
      const byPlace = this.#counts.getOrInsertComputed(label, () => new Map());
      for (const covered of this.#cover(label, place)) {
        const counts = byPlace.getOrInsert(covered, { all: 0, required: 0 });
        counts.all += sign;
        if (isRequired) counts.required += sign;
      }
    }
  }

  hasRival(labels: Labels, place: Place): boolean {
    if (labels.size === 0) return false;
    for (const [label, isRequired] of labels) {
      const counts = this.#counts.get(label)?.get(place);
      if (counts !== undefined && (isRequired ? counts.all : counts.required) > 0) return true;
    }
    return false;
  }

  /** True if each of so many places is closed by a holder that requires one and the same of these labels. However those
   * are rearranged, they leave no place for another holder. */
  isSaturated(labels: Labels, places: number): boolean {
    return [...labels.keys()].some((label) => {
      const counts = [...(this.#counts.get(label)?.values() ?? [])];
      return counts.filter(({ required }) => required > 0).length >= places;
    });
  }
}
