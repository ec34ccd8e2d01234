// The randomness port, for backoff and IDs. It has named streams, so that a new draw in one module does not shift the
// sequence that another one sees.

export interface Random {
  /** Uniform in [0, 1). */
  next(): number;
  /** A new identity of 128 bits in lower-case hexadecimal. */
  id(): string;
  /** The stream of this name; each name has its own sequence. */
  stream(name: string): Random;
}
