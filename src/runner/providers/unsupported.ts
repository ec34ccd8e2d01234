// The calls that a provider refuses because its disks are managed in another way.

import { HoldfastError } from '../../model/errors.ts';
import type { DiskProvider } from '../../ports/disk-provider.ts';

type Call = DiskProvider['supports'][number];

export function unsupported(
  reasons: Readonly<Record<Call, string>>,
): Pick<DiskProvider, 'supports' | Call> {
  const refuse = (call: Call) => () =>
    Promise.reject(new HoldfastError('bad-request', reasons[call]));
  return {
    supports: [],
    create: refuse('create'),
    remove: refuse('remove'),
    resize: refuse('resize'),
    fence: refuse('fence'),
  };
}
