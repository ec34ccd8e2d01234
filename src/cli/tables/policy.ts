// Storage policies as text.

import type { PolicyReply } from '../../schema/storage/storage.ts';
import type { Io } from '../shell/io.ts';
import { columns } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';

export function policyTable(io: Io, policies: readonly PolicyReply[]): string {
  return columns(
    io,
    ['NAME', 'TOLERATES', 'STRIPES', 'SPACE', 'DEVICES', 'HOSTS', 'KIND'],
    policies.map((policy) => [
      policy.name,
      failures(policy),
      policy.stripes,
      policy.thick ? 'thick' : 'thin',
      policy.deviceClass ?? 'any',
      policy.hostsNeeded,
      [policy.isBuiltIn ? 'built in' : '', policy.isDefault ? 'default' : '']
        .filter((text) => text !== '')
        .join(', '),
    ]),
  );
}

export function policyText(policy: PolicyReply): string {
  const { name, stripes, thick, deviceClass, hostsNeeded, isBuiltIn, isDefault } = policy;
  return [
    `${name}: tolerates ${failures(policy)} on ${counted(hostsNeeded, 'host')}`,
    counted(stripes, 'stripe'),
    thick ? 'thick-provisioned' : 'thin-provisioned',
    ...(deviceClass === null ? [] : [`on ${deviceClass} devices`]),
    ...(isBuiltIn ? ['built in'] : []),
    ...(isDefault ? ['the default'] : []),
  ].join(', ');
}

export function failures({ failuresToTolerate }: { readonly failuresToTolerate: number }): string {
  return counted(failuresToTolerate, 'failure');
}
