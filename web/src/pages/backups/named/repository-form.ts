// Between the form of a named repository and the API.

import { isBucket } from '../../../../../src/model/backup/named-repository.ts';
import type {
  RepositoryChangeBody,
  RepositoryReply,
} from '../../../../../src/schema/backup/repositories.ts';
import { given } from '../../../given.ts';

const mebibyte = 2 ** 20;

export type NamedForm = ReturnType<typeof namedFormOf>;

export function namedFormOf(current: RepositoryReply | undefined) {
  return {
    name: current?.name ?? '',
    location: current?.location ?? '',
    key: '',
    endpoint: current?.endpoint ?? '',
    region: current?.region ?? '',
    accessKeyId: '',
    secretAccessKey: '',
    sessionToken: '',
    virtualHost: current?.virtualHost ?? false,
    caCertificate: '',
    lockDays: String(current?.lockDays ?? ''),
    bandwidth: current?.maxBytesPerSecond ? String(current.maxBytesPerSecond / mebibyte) : '',
  };
}

/** An empty text is left out, so a secret stays as it is. An empty number removes its limit. */
export function settingsOf(form: NamedForm): RepositoryChangeBody & { location: string } {
  const { name: _, location, key, lockDays, bandwidth, virtualHost, ...texts } = form;
  const trimmed = Object.entries(texts).map(([name, text]) => [name, text.trim()] as const);
  return {
    location: location.trim(),
    maxBytesPerSecond: Math.round(Number(bandwidth) * mebibyte) || null,
    ...given({ key }),
    ...(isBucket(location.trim()) && {
      ...given(Object.fromEntries(trimmed)),
      virtualHost,
      lockDays: Number(lockDays) || null,
    }),
  };
}
