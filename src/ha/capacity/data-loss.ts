// Which VMs would lose data if some hosts failed for good. Unlike the failure model, this covers VMs that are off or not
// protected. What-if and the number of tolerated failures both ask here.

import type { HostId, VmId } from '../../model/ids.ts';
import { ownerText } from '../../model/names.ts';
import { append } from '../../model/primitives/multimap.ts';
import { forEachOf, type Work } from '../../ports/slices.ts';
import type { FailureOutcome, Tolerance } from '../../schema/cluster/capacity.ts';
import type { VmStripe } from '../../storage/api/inventory.ts';

type DataLoss = FailureOutcome['losingData'][number];

export class DataLossModel {
  /** By the hosts of a stripe's first source, one of which must fail for the stripe to be lost. */
  readonly #byHost = new Map<HostId, VmStripe[]>();
  /** The fewest hosts whose failure would leave a stripe without a source within reach. */
  #weakest: { readonly stripe: VmStripe; readonly hosts: readonly HostId[] } | null = null;

  static *of(stripes: readonly VmStripe[]): Work<DataLossModel> {
    const model = new DataLossModel();
    yield* forEachOf(stripes, (stripe) => {
      for (const host of stripe.sources[0]?.hosts ?? []) append(model.#byHost, host, stripe);
      const hosts = fatalHosts(stripe);
      if (hosts.length > 0 && hosts.length < (model.#weakest?.hosts.length ?? Infinity))
        model.#weakest = { stripe, hosts };
    });
    return model;
  }

  /** Sorted by name. */
  losses(failed: readonly HostId[]): DataLoss[] {
    const losses = new Map<VmId, DataLoss>();
    for (const { vm, name, disk, sources } of failed.flatMap((it) => this.#byHost.get(it) ?? [])) {
      if (sources.every(({ hosts }) => hosts.some((host) => failed.includes(host))))
        losses.getOrInsert(vm, { vm, name, disk });
    }
    return [...losses.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Lowers the tolerance of the protected VMs to what the data of all VMs survives. */
  limited(tolerance: Tolerance): Tolerance {
    if (this.#weakest === null || this.#weakest.hosts.length > tolerance.hostFailures)
      return tolerance;
    const { stripe, hosts } = this.#weakest;
    const cost = this.losses(hosts).some(({ vm }) => vm === stripe.vm)
      ? `${ownerText(stripe.name)} would lose data`
      : `data of ${ownerText(stripe.name)} would be out of reach`;
    const limit = `if ${hosts.toSorted().join(' and ')} failed, ${cost}`;
    const protectedHostFailures = tolerance.hostFailures;
    const hostFailures = hosts.length - 1;
    return { ...tolerance, hostFailures, protectedHostFailures, isExact: true, limit };
  }
}

function fatalHosts({ sources }: VmStripe): HostId[] {
  const fatal: HostId[] = [];
  // A source of two hosts comes last, and needs no further failure if it shares a host with another.
  for (const { hosts, isReachable } of sources) {
    if (isReachable && !hosts.some((host) => fatal.includes(host)))
      fatal.push(...hosts.slice(0, 1));
  }
  return fatal;
}
