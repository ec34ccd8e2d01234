// Describes a planned cluster for a rehearsal, as a daemon describes a real one.

import type { Target } from '../ha/placement/placement.ts';
import type { StoragePolicy } from '../model/policy.ts';
import type { ClusterModel, ModelVm } from '../schema/cluster/model.ts';
import type { DiskLayout, PlacedDisk } from './disk-layout.ts';
import type { GuestLayout } from './guest-layout.ts';
import { kvm, type Load } from './host-size.ts';

/** The master is the host whose failure costs the most, so that its case includes an election. */
export function plannedModel(
  vms: readonly Load[],
  targets: readonly Target[],
  guests: GuestLayout,
  { disks }: DiskLayout,
  policy: StoragePolicy,
): ClusterModel {
  return {
    name: 'plan',
    master: guests.worstHost,
    isDisarmed: false,
    admission: null,
    timingProfile: 'default',
    voteRetreat: true,
    partialReplicas: true,
    timingsMs: {},
    hosts: targets.map(({ host, cpus, memoryBytes }) => ({
      name: host,
      kind: 'full',
      site: null,
      isUp: true,
      isDraining: false,
      capacity: { cpus, memoryBytes },
      accelerator: kvm.accelerator,
    })),
    vms: vms
      .filter(({ runs }) => runs)
      .map((vm) => {
        const size = { cpus: vm.cpus, memoryBytes: vm.memoryBytes };
        return {
          name: vm.newName,
          host: guests.hosts.get(vm.newName) ?? null,
          isProtected: true,
          size,
          nextSize: size,
          rules: { priority: 'medium' },
          unsuitableHosts: [],
          usesCeph: false,
          ...storageOf(disks.get(vm) ?? [], policy),
        };
      }),
  };
}

function storageOf(
  placed: readonly PlacedDisk[],
  { failuresToTolerate }: StoragePolicy,
): Pick<ModelVm, 'objects' | 'quorums'> {
  const disks = placed.map(({ replicas, voters }, index) => ({
    disk: `disk${index}`,
    replicas,
    voters,
  }));
  const all = [{ disk: null, replicas: [], voters: disks[0]?.voters ?? [] }, ...disks];
  return {
    objects: all.map((it) => ({ ...it, partOf: null, failuresToTolerate, isPinned: false })),
    quorums: all.flatMap((it) =>
      (['voters', 'replicas'] as const)
        .filter((of) => it[of].length > 0)
        .map((of) => ({ disk: it.disk, of, hosts: it[of], spare: failuresToTolerate })),
    ),
  };
}
