// Whether the placement rules of a definition contradict those of other VMs. The directory may lag, so this catches
// mistakes and guarantees nothing.

import type { Ha } from '../../../ha/api.ts';
import { Contradictions, type DefinedVm } from '../../../ha/placement/contradictions.ts';
import { placeable } from '../../../ha/placement/placement.ts';
import { hasLabels } from '../../../ha/placement/rule-index.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { footprintOf, hypervisorOf } from '../../../model/ha/footprint.ts';
import { ruleSubjects } from '../../../model/ha/rule-subjects.ts';
import type { HostSites } from '../../../model/host-sites.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import type { Work } from '../../../ports/slices.ts';
import type { StorageCatalog } from '../../../storage/api/storage.ts';

/** A change of these fields can make rules contradict each other. */
export const contradictingFields = [
  'separate',
  'addSeparate',
  'separateRequired',
  'separateBy',
  'together',
  'affinity',
  'memoryBytes',
] as const;

interface Cluster {
  readonly storage: Pick<StorageCatalog, 'vms' | 'caughtUp'>;
  readonly ha: Pick<Ha, 'hosts'>;
  readonly hostSites: () => HostSites;
  readonly isWitness: (host: HostId) => boolean;
}

type Definition = DefinedVm & { readonly cpus?: number };

/** Returns a function that throws if these definitions would bring one of their VMs into a contradiction. One that the
 * VM is in already, for example since a host was removed, does not count. A new VM has any unused id. */
export function ruleComparison(
  cluster: Cluster,
  definitions: readonly Definition[],
): (vm: VmId) => void {
  if (!definitions.some(hasLabels)) return () => {};
  const after = contradictionsWith(cluster, definitions);
  let before: Contradictions | undefined;
  return (vm) => {
    const text = after.of(vm);
    if (text === null) return;
    before ??= contradictionsWith(cluster, []);
    if (text === before.of(vm)) return;
    const defined = definitions.map((spec) => ({ vm: spec.vm, spec }));
    const vms = () => [...cluster.storage.vms(), ...defined];
    const subjects = defined
      .flatMap(ruleSubjects({ vms, vmsNamed: () => [] }))
      .filter(({ id }) => !defined.some((one) => one.vm === id));
    throw new HoldfastError('rule-violation', `The rules contradict each other: ${text}`, {
      subjects,
    });
  };
}

/** The first contradiction that the VMs' rules would have with these sites, and do not have now. */
export function* contradictionFrom(cluster: Cluster, sites: HostSites): Work<string | null> {
  const before = contradictionsWith(cluster, []);
  yield;
  const after = contradictionsWith({ ...cluster, hostSites: () => sites }, []);
  for (const { vm } of cluster.storage.vms().filter(({ spec }) => hasLabels(spec))) {
    const text = after.of(vm);
    if (text !== null && before.of(vm) === null) return text;
    yield;
  }
  return null;
}

function contradictionsWith(
  { storage, ha, hostSites, isWitness }: Cluster,
  definitions: readonly Definition[],
): Contradictions {
  const vms = new Map<VmId, Definition>();
  for (const { vm, spec, lifecycle } of storage.vms()) {
    if (lifecycle !== 'removing' && hasLabels(spec)) vms.set(vm, { ...spec, vm });
  }
  for (const definition of definitions) vms.set(definition.vm, definition);
  const members = ha.hosts();
  const sizes = members
    .filter(({ host }) => !isWitness(host))
    .map(({ host, memoryBytes, silentForMs }): [string, number] => [
      host,
      silentForMs === null ? Number.POSITIVE_INFINITY : memoryBytes,
    ])
    .filter(([, bytes]) => bytes > 0);
  const hypervisor = hypervisorOf(members);
  return new Contradictions(
    [...vms.values()].map((vm) => ({
      ...placeable(vm, hostSites()),
      memoryBytes: footprintOf([{ cpus: 1, ...vm }], hypervisor).bytes,
    })),
    new Map(sizes),
    hostSites(),
  );
}

/** Throws if the definition would contradict those of the existing VMs. */
export async function assertFitsOtherRules(
  cluster: Cluster,
  definition: Definition,
): Promise<void> {
  if (!hasLabels(definition)) return;
  const hasHardRule = definition.separateRequired === true || definition.together !== undefined;
  if (hasHardRule) await cluster.storage.caughtUp();
  ruleComparison(cluster, [definition])(definition.vm);
}
