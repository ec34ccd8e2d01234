// Feature levels: which formats and features every host of a cluster understands.

/** The highest level that this build supports. */
export const supportedLevel = 1;

/** The entries of a record's `needs` that this build understands. */
export const knownNeeds: readonly string[] = [];
