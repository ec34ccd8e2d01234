// Keeps two requests from giving one UUID, MAC address or disk to two VMs. A host notes its claim, then asks all others, and
// keeps the claim until its directory shows the result. So of two hosts that reach each other, at least one sees the
// other's claim or VM. See docs/internals/protocols/identity.md.

import { isError } from '../../../model/errors.ts';
import type { HostId } from '../../../model/ids.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import { pause } from '../../../ports/clock.ts';
import type { HostContext } from '../../context/host.ts';
import { clusterAddressValues, isAddressValue } from './addresses.ts';
import { assertUnused, inUse, ownedBy } from './identity.ts';
import type { Claim, IdentityMessages, Rival } from './messages.ts';
import { VmOwners } from './owners.ts';
import { ValueIndex } from './value-index.ts';

const requestTimeoutMs = 2000;
const retryMs = 50;
/** One range may cover thousands of VMs, and one that the claimant does not know to have changed refuses the claim. */
const maxAnsweredVms = 100;

export class IdentityClaims {
  readonly owners: VmOwners;
  readonly #context: HostContext;
  readonly #network: AnyNetwork<IdentityMessages>;
  /** With whether each is granted. */
  readonly #claims = new Map<Claim, boolean>();

  constructor(context: HostContext) {
    const { storage } = context;
    this.owners = new VmOwners(context);
    this.#context = context;
    this.#network = new AnyNetwork(context.peers);
    this.#network.serve('identity.rivals', async (claim) => {
      await this.owners.refresh();
      const entries = this.owners
        .vmsWith(claim.values, maxAnsweredVms)
        .map((vm) => storage.exportEntries(vm));
      return { rivals: this.#rivalsOf(claim), entries };
    });
  }

  /** Throws `name-in-use` if this host knows another VM with one of the values. It asks nobody. */
  check(claim: Claim): void {
    const { values } = this.#gainOf(claim);
    if (values.length === 0) return;
    assertUnused(values, this.owners.besides(claim.vm), claim.values);
    if (!values.some(isAddressValue)) return;
    const cluster = { text: 'the cluster or one of its hosts', subjects: [] };
    assertUnused(values, ValueIndex.of(clusterAddressValues(this.#context), cluster));
  }

  isFree(claim: Claim): boolean {
    try {
      this.check(claim);
      return true;
    } catch (error) {
      if (isError(error, 'name-in-use')) return false;
      throw error;
    }
  }

  /** Does the work that gives the VM these values, or rejects with `name-in-use`. */
  async holding<Result>(claim: Claim, work: () => Promise<Result>): Promise<Result> {
    try {
      const gain = this.#gainOf(claim);
      if (gain.values.length > 0) await this.#acquire(claim, gain);
      this.#claims.set(claim, true);
      return await work();
    } finally {
      this.#claims.delete(claim);
    }
  }

  /** The values that the VM does not have yet. A duplicate that exists already must not block the VM's other changes. */
  #gainOf(claim: Claim): Claim {
    const view = claim.vm === null ? null : this.#context.storage.vm(claim.vm);
    const owned = view && ownedBy(view);
    return { ...claim, values: claim.values.filter((value) => !owned?.has(value)) };
  }

  async #acquire(claim: Claim, gain: Claim): Promise<void> {
    const { self, ha, clock } = this.#context;
    await this.owners.refresh();
    for (; ; await pause(clock, retryMs)) {
      this.#claims.delete(claim);
      let rivals = this.#rivalsOf(gain).map((rival) => ({ ...rival, host: self }));
      if (rivals.length === 0) {
        this.#claims.set(claim, false);
        const others = ha.hosts().flatMap(({ host }) => (host === self ? [] : host));
        rivals = (await Promise.all(others.map((host) => this.#ask(host, gain)))).flat();
      }
      this.check(claim);
      if (rivals.length === 0) return;
      const winner = rivals.find(({ isGranted }) => isGranted);
      if (winner !== undefined) {
        const { value, name } = winner;
        throw inUse(value, { text: `VM ${name}`, subjects: [{ kind: 'vm', name }] }, claim.values);
      }
      if (rivals.every(({ host }) => host >= self)) continue;
      // The host with the lower name goes first. This one stands back for longer than that takes to ask again.
      this.#claims.delete(claim);
      await pause(clock, requestTimeoutMs);
    }
  }

  #rivalsOf({ vm, values }: Claim): Rival[] {
    return [...this.#claims].flatMap(([other, isGranted]) => {
      const claimed = ValueIndex.of(other.values, true);
      const value = values.find((one) => claimed.get(one));
      const isSameVm = vm !== null && vm === other.vm;
      return value === undefined || isSameVm ? [] : { name: other.name, value, isGranted };
    });
  }

  /** A host that does not answer, or whose release lacks the message, has no say: duplicates.ts reports the outcome. */
  async #ask(host: HostId, claim: Claim): Promise<(Rival & { readonly host: HostId })[]> {
    const answer = await this.#network
      .ask(host, 'identity.rivals', claim, requestTimeoutMs)
      .catch(() => null);
    if (answer === null) return [];
    // The directory keeps the newer entry, so a host that lags cannot block a value that has been given up.
    for (const entries of answer.entries) this.#context.storage.importEntries(entries);
    return answer.rivals.map((rival) => ({ ...rival, host }));
  }
}
