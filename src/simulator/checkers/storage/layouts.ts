// Checks at the end of a run that each object complies with its policy: the right numbers of replicas, stripes and
// voters, on enough hosts. It reads the committed records, and returns one sentence per deviation.

import { replicaCount } from '../../../model/policy.ts';
import type { DiskRecord, NamespaceRecord } from '../../../model/record.ts';
import { hasPolicyStripes, stripeCount } from '../../../model/record.ts';
import type { Ledger } from '../ledger.ts';

/** The problems of the named VMs. All hosts must be up, because the components of missing ones are not rebuilt soon. */
export function layoutProblems(
  ledger: Ledger,
  vms: readonly { readonly name: string }[],
): string[] {
  const names = new Set(vms.map(({ name }) => name));
  return ledger
    .namespaces()
    .filter(({ name }) => names.has(name))
    .flatMap((vm) => {
      const disks = vm.disks.flatMap((object) => ledger.disk(object) ?? []);
      return [
        ...disks.flatMap((disk) => diskProblems(vm, disk)),
        ...voterProblems(vm.name, vm),
        ...disks
          .filter((disk) => disk.policy.failuresToTolerate > vm.policy.failuresToTolerate)
          .map((disk) => `${vm.name} tolerates less than its ${disk.name}`),
      ];
    });
}

function diskProblems(vm: NamespaceRecord, disk: DiskRecord): string[] {
  const { policy, blueprint, inSync } = disk;
  const name = `${vm.name}/${disk.name}`;
  const problems = voterProblems(name, disk);
  const stripes = blueprint.mirrors.map((mirror) => mirror.stripes.length);
  const each = hasPolicyStripes(blueprint, policy) ? stripeCount(blueprint) : policy.stripes;
  const wanted = Array.from({ length: replicaCount(policy) }, () => each);
  if (disk.next !== undefined)
    problems.push(`${name} has a target layout that is still being filled`);
  if (disk.partials !== undefined) problems.push(`${name} still has a partial replica`);
  if (stripes.join() !== wanted.join()) {
    problems.push(`${name} has mirrors of ${stripes.join()} stripes; expected ${wanted.join()}`);
  }
  if (policy.thick === true && blueprint.thick !== true) problems.push(`${name} is thin`);
  if (policy.deviceClass !== undefined && policy.deviceClass !== blueprint.deviceClass) {
    problems.push(`${name} is not on ${policy.deviceClass} devices`);
  }
  const all = blueprint.mirrors.flatMap((mirror) => mirror.stripes);
  const behind = all.filter((one) => !inSync.includes(one.id));
  if (behind.length > 0) {
    problems.push(`${name} is not in sync on ${behind.map((one) => one.host).join()}`);
  }
  const hosts = blueprint.mirrors.map((mirror) => new Set(mirror.stripes.map((one) => one.host)));
  if (hosts.some((its) => its.size > 1)) problems.push(`${name} has a mirror on several hosts`);
  if (new Set(hosts.flatMap((its) => [...its])).size < blueprint.mirrors.length) {
    problems.push(`${name} has two mirrors on one host`);
  }
  return problems;
}

function voterProblems(
  name: string,
  { policy, voters, nextVoters, retreat }: DiskRecord | NamespaceRecord,
): string[] {
  const count = new Set(voters.map(({ host }) => host)).size;
  const wanted = 2 * policy.failuresToTolerate + 1;
  if (nextVoters !== undefined) return [`${name} is between two groups of voters`];
  if (retreat !== undefined) return [`the votes of ${name} have not returned`];
  return count === wanted ? [] : [`${name} has ${count} voters; expected ${wanted}`];
}
