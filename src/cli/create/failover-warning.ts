// Warns of a VM whose boot image no host has, and of a protected VM that cannot fail over, because only one host can run
// it. Neither is refused, because the hosts may be configured later. A processor that some hosts lack is
// reported too.

import { betterCpu } from '../../model/cpu/baseline.ts';
import { guestCpuOf } from '../../model/cpu/cpu.ts';
import { footprintOf, hasRoom, roomOf } from '../../model/ha/footprint.ts';
import { lackText } from '../../model/passthrough/counts.ts';
import { imageProblem } from '../../model/storage-problem.ts';
import { printable } from '../../model/text/printable.ts';
import { type Offer, unmetRequirement, unmetText } from '../../model/vm/capabilities.ts';
import { requirementsOf, type VmSpec } from '../../model/vm/vm.ts';
import type { HostReply } from '../../schema/cluster/cluster.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import type { Session } from '../shell/session.ts';
import { idleSettings } from '../tables/pools.ts';

export async function warnIfOneHost(session: Session, vm: VmReply): Promise<void> {
  if (session.json) return;
  const { name, spec } = vm;
  for (const text of idleSettings(vm)) session.io.err(`warning: ${text}.\n`);
  const all = await session.call('GET /v1/hosts').catch(() => []);
  const hosts = all.filter((host) => host.capabilities);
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
  if (lacks.length > 0 && lacks.length === hosts.length - 1)
    return warn(lacks.slice(0, 3).join('; '));
  const ofCpu = cpuWarning(name, spec, all);
  if (ofCpu !== null) session.io.err(`warning: ${ofCpu}.\n`);
}

function cpuWarning(
  name: string,
  { hardware }: VmReply['spec'],
  hosts: readonly HostReply[],
): string | null {
  if (hardware === undefined) return null;
  const known = hosts
    .filter((it) => it.capabilities)
    .map((it) => ({ host: it.name, offer: offerOf(it) }));
  const unmet = unmetText(guestCpuOf(hardware), known);
  if (unmet !== null) return `${name} cannot run on every host: ${unmet}`;
  const unseen = hosts.filter(({ state }) => state === 'unknown').map((it) => it.name);
  const better = betterCpu(
    hardware,
    known.flatMap(({ offer }) => offer ?? []),
  );
  if (unseen.length === 0 || better === null) return null;
  return (
    `${name} has the basic CPU model ${hardware.cpuModel}, and the processor of ${unseen.join(', ')} is unknown. ` +
    `When all hosts are up, run \`holdfast vm set ${name} --cpu-model auto\``
  );
}

function offerOf({ capabilities }: HostReply): Offer | undefined {
  return capabilities === null ? undefined : ({ features: [], ...capabilities } as Offer);
}

function lacksImage({ capabilities }: HostReply, boot: string): boolean {
  return boot !== 'disk' && capabilities?.bootImages?.includes(boot) === false;
}

function lackOf(host: HostReply, spec: VmReply['spec']): string | null {
  const { name, cpus, memoryBytes } = host;
  const offer = offerOf(host);
  const requires = requirementsOf(spec as VmSpec);
  // Other problems of a storage pass by themselves.
  const isLasting =
    imageProblem(requires?.images, offer?.storages)?.problem.kind === 'missing-package';
  const unmet = unmetRequirement(isLasting ? requires : { ...requires, images: {} }, offer);
  if (unmet !== null) return `${name} has no ${unmet}`;
  if (lacksImage(host, spec.boot)) return `${name} has no boot image ${printable(spec.boot)}`;
  const footprint = footprintOf([spec], offer);
  // Devices that guests have for a required request are counted, so this is no passing state.
  const lack = lackText(offer?.poolDevices, footprint.devices);
  if (lack !== null) return `${name} has ${lack}`;
  return spec.cpus > cpus || !hasRoom(roomOf({ memoryBytes, offer }), footprint)
    ? `${name} is too small`
    : null;
}
