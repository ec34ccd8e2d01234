// Checks hard placement rules against where guests truly are. The rules are read from the committed definitions, and are
// evaluated here without the product's planner.

import { sumBy } from 'es-toolkit';
import type { HostId, VmId } from '../../model/ids.ts';
import { separateLabels, specOf, type VmSpec } from '../../model/vm/vm.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import type { Machine } from '../world/machine.ts';
import { Checker } from './checker.ts';
import { freeBytesOf, hasRoomFor, startedWith } from './memory.ts';

type Ruled = Partial<VmSpec> & { readonly vm: VmId };

export class HardRules extends Checker {
  readonly #seen = new WeakSet<VirtualGuest>();
  /** The VMs whose latest lock HA has taken. */
  readonly #takenByHa = new Set<VmId>();

  lockTaken(vm: VmId, byHa: boolean): void {
    if (byHa) this.#takenByHa.add(vm);
    else this.#takenByHa.delete(vm);
  }

  /** Neither a restart nor a migration may put a guest where an affinity or a rival excludes it. */
  guestChanged({ name: host }: Machine, guest: VirtualGuest): void {
    if (guest.state !== 'running' || this.#seen.has(guest)) return;
    this.#seen.add(guest);
    if (!guest.hasMigratedIn && !this.#takenByHa.has(guest.vm)) return;
    // A changed definition may have overtaken the placement.
    const all = this.#all().filter(({ version = 0 }) => version === 0);
    const problem = this.#exclusion(all, guest.vm, host);
    if (problem === null) return;
    const how = guest.hasMigratedIn ? 'migrated to' : 'restarted on';
    this.report('hard-rules-kept', `${guest.name} was ${how} ${host}, although ${problem}`);
  }

  /** Whether the rules and the free memory and devices let the VM start on this host now. */
  allows(vm: VmId, host: HostId): boolean {
    const all = this.#all();
    const partnersOn = groupOf(all, vm).flatMap((one) =>
      one.vm === vm ? [] : this.#hostsOf(one.vm),
    );
    if (partnersOn.length > 0 && !partnersOn.includes(host)) return false;
    const specs = startedWith(vm, this.ledger, this.world.machines);
    if (!this.world.machines.some((one) => one.name === host && hasRoomFor(one, specs)))
      return false;
    return this.#exclusion(all, vm, host) === null;
  }

  /** Whether the VM could migrate to this host with the members of its group that run. */
  allowsMove(vm: VmId, host: HostId): boolean {
    const all = this.#all();
    const members = [...new Set([vm, ...groupOf(all, vm).map((one) => one.vm)])];
    if (this.#isTied(members, host)) return false;
    return this.#hasFree(host, this.#running(members)) && this.#exclusion(all, vm, host) === null;
  }

  /** The `together` groups that run on several hosts, although one of those could have all members. */
  splitGroups(): string[] {
    const all = this.#all();
    const problems = all.flatMap(({ vm, together }) => {
      const members = groupOf(all, vm).map((one) => one.vm);
      const hosts = [...new Set(members.flatMap((one) => this.#hostsOf(one)))];
      const canJoin = (host: HostId) =>
        !this.#isTied(members, host) &&
        this.#exclusion(all, vm, host) === null &&
        this.#hasFree(host, this.#running(members, host));
      return hosts.length > 1 && hosts.some(canJoin)
        ? [`the group ${together} runs on ${hosts.join(' and ')}`]
        : [];
    });
    return [...new Set(problems)];
  }

  #exclusion(all: readonly Ruled[], vm: VmId, host: HostId): string | null {
    const group = groupOf(all, vm);
    for (const { name, affinity } of group) {
      if (affinity?.required !== true) continue;
      const hosts = [
        ...affinity.hosts,
        ...(affinity.sites ?? []).flatMap((it) => this.#hostsIn(it)),
      ];
      if (!hosts.includes(host) && hosts.some((one) => this.#isMember(one))) {
        return `the affinity of ${name} allows only ${hosts.join(', ')}`;
      }
    }
    const bySite = all.flatMap((one) => (one.separateBy === 'site' ? separateLabels(one) : []));
    const near = bySite.length === 0 ? [] : this.#hostsIn(this.#siteOf(host));
    const meets = (other: Ruled, label: string): boolean =>
      this.#hostsOf(other.vm).some(
        (on) => on === host || (bySite.includes(label) && near.includes(on)),
      );
    const rival = all.find(
      (other) =>
        !group.includes(other) &&
        this.#hostsOf(other.vm).some((on) => on === host || near.includes(on)) &&
        rivalLabels(group, groupOf(all, other.vm)).some((label) => meets(other, label)),
    );
    return rival === undefined ? null : `it must run apart from ${rival.name}, which runs there`;
  }

  /** Whether one of these VMs has a guest on another host that cannot migrate because of its devices. */
  #isTied(vms: readonly VmId[], host: HostId): boolean {
    return this.#running(vms, host).some(({ passed }) => passed.slots.length > 0);
  }

  #running(vms: readonly VmId[], except?: HostId): VirtualGuest[] {
    return this.world.machines
      .filter(({ name }) => name !== except)
      .flatMap(({ guests }) => vms.flatMap((vm) => guests.get(vm) ?? []))
      .filter(({ state }) => state === 'running');
  }

  #hasFree(host: HostId, guests: readonly VirtualGuest[]): boolean {
    const bytes = sumBy(guests, ({ memoryBytes }) => memoryBytes);
    return this.world.machines.some((one) => one.name === host && freeBytesOf(one) >= bytes);
  }

  #all(): Ruled[] {
    return this.ledger.namespaces().flatMap((record) => {
      const spec = specOf(record);
      const hasRules = (spec.affinity ?? spec.separate ?? spec.together) !== undefined;
      return hasRules ? [{ ...spec, vm: record.vm }] : [];
    });
  }

  #hostsOf(vm: VmId): HostId[] {
    return this.world.machines.flatMap(({ name, guests }) =>
      guests.get(vm)?.state === 'running' ? [name] : [],
    );
  }

  #siteOf(host: string): string | null {
    const settings = this.world.machines.find((one) => one.host !== null)?.host?.settings;
    const member = this.world.machines.find(({ name }) => name === host)?.member;
    return (settings?.get('hostSite', host) ?? member)?.site ?? null;
  }

  #hostsIn(site: string | null): HostId[] {
    const full = this.world.machines.filter(({ member }) => member.kind === 'full');
    return full.flatMap(({ name }) => (site !== null && this.#siteOf(name) === site ? name : []));
  }

  #isMember(host: string): boolean {
    const machine = this.world.machines.find(({ name }) => name === host);
    return (
      machine !== undefined &&
      !this.world.machines.some(({ config }) => config.removed.has(machine.name))
    );
  }
}

/** Empty for a VM without rules. */
function groupOf(all: readonly Ruled[], vm: VmId): Ruled[] {
  const together = all.find((one) => one.vm === vm)?.together;
  return all.filter(
    (one) => one.vm === vm || (together !== undefined && one.together === together),
  );
}

/** The labels that two groups share, and that either requires. */
function rivalLabels(ours: readonly Ruled[], theirs: readonly Ruled[]): string[] {
  return ours.flatMap((a) =>
    theirs
      .filter((b) => a.separateRequired === true || b.separateRequired === true)
      .flatMap((b) => separateLabels(a).filter((label) => separateLabels(b).includes(label))),
  );
}
