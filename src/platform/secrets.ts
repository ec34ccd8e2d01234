// The `Secrets` port on scrypt and SHA-256. One password is hashed at a time: scrypt runs in the thread pool that also
// serves the guests' disks.

import { createHash, randomBytes, scrypt, timingSafeEqual } from 'node:crypto';
import { HoldfastError } from '../model/errors.ts';
import { Mutex } from '../model/primitives/mutex.ts';
import type { Secrets } from '../ports/secrets.ts';

interface Cost {
  readonly N: number;
  readonly r: number;
  readonly p: number;
}

/** 32 MiB; one of the settings that OWASP recommends. */
const defaultCost: Cost = { N: 2 ** 15, r: 8, p: 3 };
const maxMemoryBytes = 256 * 2 ** 20;
export const maxPendingHashes = 8;
const keyBytes = 32;
const hashFormat = /^scrypt:(\d+):(\d+):(\d+):([\w-]+):([\w-]{43})$/;

export function createSecrets(cost: Cost = defaultCost): Secrets {
  const hashes = new Mutex();

  async function derive(password: string, salt: string, parameters: Cost): Promise<Buffer> {
    if (hashes.pending >= maxPendingHashes) {
      throw new HoldfastError('rate-limited', 'Too many passwords are waiting to be checked');
    }
    return hashes.run(() => scryptKey(password, salt, parameters));
  }

  async function hashPassword(password: string): Promise<string> {
    const salt = randomBytes(16).toString('base64url');
    const key = await derive(password, salt, cost);
    return ['scrypt', cost.N, cost.r, cost.p, salt, key.toString('base64url')].join(':');
  }

  return {
    create: () => randomBytes(32).toString('base64url'),
    digest: (secret) => createHash('sha256').update(secret).digest('base64url'),
    hashPassword,
    async checkPassword(password, hash) {
      const [, N, r, p, salt, key] = hashFormat.exec(hash ?? '') ?? [];
      if (salt === undefined || key === undefined) return hashPassword(password).then(() => false);
      const derived = await derive(password, salt, { N: Number(N), r: Number(r), p: Number(p) });
      return timingSafeEqual(derived, Buffer.from(key, 'base64url'));
    },
  };
}

function scryptKey(password: string, salt: string, cost: Cost): Promise<Buffer> {
  const options = { ...cost, maxmem: maxMemoryBytes };
  return new Promise((resolve, reject) => {
    // Keyboards differ in how they encode the same accented letter.
    scrypt(password.normalize('NFKC'), salt, keyBytes, options, (error, key) =>
      error === null ? resolve(key) : reject(error),
    );
  });
}
