// Storage policies as text.

import { limitsText } from '../../model/disk-limits.ts';
import { replicaCount } from '../../model/policy.ts';
import type { PolicyReply } from '../../schema/storage/storage.ts';
import type { Io } from '../shell/io.ts';
import { columns } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';

export function policyTable(io: Io, policies: readonly PolicyReply[]): string {
  const hasLimits = policies.some(({ limits }) => limits !== undefined);
  return columns(
    io,
    [
      'NAME',
      'TOLERATES',
      'STRIPES',
      'SPACE',
      'DEVICES',
      'HOSTS',
      'REPLICAS',
      ...(hasLimits ? ['LIMITS'] : []),
      'KIND',
    ],
    policies.map((policy) => [
      policy.name,
      failures(policy),
      policy.stripes,
      policy.thick ? 'thick' : 'thin',
      policy.deviceClass ?? 'any',
      policy.hostsNeeded,
      replicaCount(policy),
      ...(hasLimits ? [limitsText(policy.limits) || '-'] : []),
      [policy.isBuiltIn ? 'built in' : '', policy.isDefault ? 'default' : '']
        .filter((text) => text !== '')
        .join(', '),
    ]),
  );
}

export function policyText(policy: PolicyReply): string {
  const { name, stripes, thick, deviceClass, hostsNeeded, isBuiltIn, isDefault } = policy;
  const quorum = policy.failuresToTolerate + 1;
  const text = [
    `${name}: tolerates ${failures(policy)} on ${counted(hostsNeeded, 'host')}`,
    counted(stripes, 'stripe'),
    thick ? 'thick-provisioned' : 'thin-provisioned',
    ...(deviceClass === null ? [] : [`on ${deviceClass} devices`]),
    ...(policy.limits === undefined ? [] : [`limits each disk to ${limitsText(policy.limits)}`]),
    ...(isBuiltIn ? ['built in'] : []),
    ...(isDefault ? ['the default'] : []),
  ].join(', ');
  const replicas = replicaCount(policy);
  if (replicas === quorum) return text;
  return `${text}.\nWith ${replicas} replicas, data survives ${replicas - 1} lost devices. A VM still needs ${quorum} of the ${hostsNeeded} hosts to run`;
}

export function failures({ failuresToTolerate }: { readonly failuresToTolerate: number }): string {
  return counted(failuresToTolerate, 'failure');
}
