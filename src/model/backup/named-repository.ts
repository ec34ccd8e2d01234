// A named repository: a cluster setting with the location, key and credentials of a backup repository.

import type { RepositoryAccess, S3Settings } from './backup.ts';

export type NamedRepository = Omit<RepositoryAccess, 'keyFile' | 'keyOf' | 'id' | 'isTrial'> & {
  readonly id: string;
};

/** What a host has found when it read from and wrote to a repository. */
export type RepositoryProbe = {
  readonly backups: number;
  /** Null for a bucket. */
  readonly freeBytes: number | null;
  readonly notes: readonly string[];
};

export const keyBytes = { min: 16, max: 4096 } as const;
export const maxLockDays = 36_500;
export const defaultRegion = 'us-east-1';

export const isRepositoryName = (repository: string): boolean => !repository.includes('/');
export const isBucket = (location: string): boolean => location.startsWith('s3://');

const bucketPattern = /^s3:\/\/[a-z0-9][\w.-]{1,62}(\/(?!\.\.?(\/|$))[^/\p{C}]+)*\/?$/iu;

const s3Rules = {
  endpoint: [
    /^https?:\/\/([\w.-]+|\[[\da-f:.]+\])(:\d{1,5})?\/?$/i,
    'a URL such as https://s3.example.com:9000, without bucket, user or password',
  ],
  region: [/^[\w.-]{1,64}$/, 'a name such as eu-central-1'],
  accessKeyId: [/^[!-~]{1,256}$/, 'up to 256 ASCII characters without spaces'],
  secretAccessKey: [/^[^\p{C}]{1,256}$/u, 'one line of up to 256 characters'],
  sessionToken: [/^[!-~]+$/, 'ASCII characters without spaces'],
  caCertificate: [/-----BEGIN CERTIFICATE-----/, 'certificates in PEM format'],
} as const;

/** Null if all is well-formed. It quotes no value, because a secret may have been given in the wrong place. */
export function bucketProblem(
  location: string,
  s3: S3Settings,
): [key: string, text: string] | null {
  if (!bucketPattern.test(location))
    return ['location', 'expected s3://BUCKET or s3://BUCKET/PREFIX'];
  for (const [key, [pattern, expected]] of Object.entries(s3Rules)) {
    const value = s3[key as keyof typeof s3Rules];
    if (value !== undefined && !pattern.test(value)) return [key, `expected ${expected}`];
  }
  if (s3.virtualHost !== true) return null;
  if (/^\w+:\/\/(\[|[\d.]+(:|\/|$))/.test(s3.endpoint))
    return ['virtualHost', 'the endpoint must have a name, not an IP address'];
  const isHostName = /^s3:\/\/[a-z\d]+((-+|\.)[a-z\d]+)*(\/|$)/.test(location);
  return isHostName ? null : ['virtualHost', "the bucket's name must be a host name in lower case"];
}
