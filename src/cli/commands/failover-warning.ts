// Warns of a VM whose boot image no host has, and of a protected VM that cannot fail over, because only one host can run
// it. Neither is refused, because the hosts may be configured later.

import type { ApiClient } from '../../api/client/client.ts';
import type { HostReply } from '../../api/schema/cluster.ts';
import type { VmReply } from '../../api/schema/vm.ts';
import { imageProblem } from '../../model/storage/problem.ts';
import { printable } from '../../model/text/printable.ts';
import { type Offer, unmetRequirement } from '../../model/vm/capabilities.ts';
import { requirementsOf, type VmSpec } from '../../model/vm/vm.ts';
import type { Session } from '../shell/session.ts';

export async function warnIfOneHost(
  session: Session,
  client: ApiClient,
  { name, spec }: VmReply,
): Promise<void> {
  if (session.json) return;
  const hosts = (await client.hosts().catch(() => [])).filter((host) => host.capabilities);
  if (hosts.length > 0 && hosts.every((host) => lacksImage(host, spec.boot))) {
    const images = new Set(hosts.flatMap((host) => host.capabilities?.bootImages ?? []));
    return session.io.err(
      `warning: ${name} cannot start: no host has the boot image ${printable(spec.boot)}. ` +
        `Choose one of ${['disk', ...images].join(', ')} with \`holdfast vm set ${name} --boot\`.\n`,
    );
  }
  if (!spec.protected) return;
  const warn = (why: string): void =>
    session.io.err(`warning: ${name} cannot be restarted on another host: ${why}.\n`);
  const bound = (spec.nics ?? [])
    .flatMap(({ forwards = [] }) => forwards)
    .find(({ hostAddress = '' }) => !/^(127\.|0\.0\.0\.0$)/.test(hostAddress));
  if (bound !== undefined) return warn(`it forwards a port of ${bound.hostAddress}; use 0.0.0.0`);
  const lacks = hosts.flatMap((host) => lackOf(host, spec) ?? []);
  if (lacks.length > 0 && lacks.length === hosts.length - 1) warn(lacks.slice(0, 3).join('; '));
}

function lacksImage({ capabilities }: HostReply, boot: string): boolean {
  return boot !== 'disk' && capabilities?.bootImages?.includes(boot) === false;
}

function lackOf(host: HostReply, spec: VmReply['spec']): string | null {
  const { name, cpus, memoryBytes, capabilities } = host;
  const offer = capabilities === null ? undefined : ({ features: [], ...capabilities } as Offer);
  const requires = requirementsOf(spec as VmSpec);
  // Other problems of a storage pass by themselves.
  const isLasting =
    imageProblem(requires?.images, offer?.storages)?.problem.kind === 'missing-package';
  const unmet = unmetRequirement(isLasting ? requires : { ...requires, images: {} }, offer);
  if (unmet !== null) return `${name} has no ${unmet}`;
  if (lacksImage(host, spec.boot)) return `${name} has no boot image ${printable(spec.boot)}`;
  return spec.cpus > cpus || spec.memoryBytes > memoryBytes ? `${name} is too small` : null;
}
