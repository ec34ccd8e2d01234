// The interface of cache.mjs.

export interface Recipe {
  /** The start of the entry's name. */
  readonly name: string;
  /** For messages, such as "the guard". */
  readonly what: string;
  readonly root: string;
  /** Every file that the result depends on, relative to `root`. */
  readonly sources: readonly string[];
  /** Shell commands that run in `root`, which may be read-only, and fill the directory `$out`. `$node` is Node. */
  readonly script: string;
}

export class CacheError extends Error {
  /** A hint, or empty. */
  readonly hint: string;
  /** All that a failed build has printed. */
  readonly output: string;
}

export function cacheDirectory(): string;

/** The files in `folder`, relative to `root`; none if it does not exist. */
export function filesIn(root: string, folder: string, options?: { recursive?: boolean }): string[];

/** The directory that holds the recipe's result, once it is built. Throws CacheError. */
export function entryOf(recipe: Recipe): string;

/** `onOutput` gets each line that the script prints. Rejects with CacheError, and then leaves nothing behind. */
export function buildEntry(
  recipe: Recipe,
  entry: string,
  onOutput?: (line: string) => void,
): Promise<void>;
