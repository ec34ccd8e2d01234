// The port for the cryptography of passwords and API tokens.

export interface Secrets {
  /** 256 unpredictable bits, in URL-safe text. */
  create(): string;
  /** A fast one-way hash, for secrets from `create`. */
  digest(secret: string): string;
  /** A slow, salted hash that names its own parameters. Rejects with `rate-limited` if too many are waiting. */
  hashPassword(password: string): Promise<string>;
  /** A null hash matches nothing, and takes as long as a real one. Rejects like `hashPassword`. */
  checkPassword(password: string, hash: string | null): Promise<boolean>;
}
