// Removes a host from the cluster permanently. The host must be offline. Unless the user forces the removal, it must
// also lose nothing: no object may depend on the host. This host's knowledge of both may be stale, so it asks the other
// hosts first.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise, option } from '../../model/facts/action.ts';
import type { HostId } from '../../model/ids.ts';
import { Mutex } from '../../model/primitives/mutex.ts';
import { namesText } from '../../model/text/names-text.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import { pause } from '../../ports/clock.ts';
import { listObjects } from '../data/disk/objects.ts';
import type { ManagerMessages } from '../messages.ts';
import type { VmContext } from '../services/vm/context.ts';
import { isOnHaNetwork, isOnline } from '../services/vm/views.ts';
import { assertAwakeSince } from '../stalls.ts';
import { dependentOn, dependsOn, possiblyOnlyOn, tiedTo } from './removal-impact.ts';

/** How long it takes until all hosts have learned of a removal. */
const propagationMs = 3000;

export class HostRemoval {
  readonly #context: VmContext;
  readonly #peer: TypedPeer<ManagerMessages>;
  readonly #self: HostId;
  readonly #removals = new Mutex();
  /** The host that this host is removing or has removed, and when all hosts will have learned of that. */
  #current: { readonly host: HostId; readonly untilMs: number } | null = null;

  constructor(context: VmContext) {
    this.#context = context;
    this.#peer = typedPeer<ManagerMessages>(context.peer);
    this.#self = context.peer.self;
    this.#peer.serve('manager.removing', async ({ host }) => {
      await this.#assertOffline(host, 0); // it may be up, with only its link to the sender cut
      const other = this.#current;
      if (other === null || context.clock.now() > other.untilMs || other.host === host) return;
      const text = `${this.#self} is removing ${other.host}; try again in a few seconds`;
      throw new HoldfastError('conflict', text);
    });
  }

  /** Removes hosts one at a time: of two that hold the replicas of an object, only the first may go. */
  remove(name: string, { force = false } = {}): Promise<void> {
    return this.#removals.run(() => this.#removeNow(name, force));
  }

  async #removeNow(name: string, force: boolean): Promise<void> {
    const { ha, clock, events, timings } = this.#context;
    const host = ha.hosts().find((known) => known.host === name)?.host;
    if (host === undefined)
      throw new HoldfastError('unknown-host', `The cluster has no host ${name}`);
    await this.#assertOffline(host, timings.failAfterMs + 2 * timings.heartbeatIntervalMs);
    const checkedAtMs = clock.now();
    try {
      if (!force) await this.#assertNothingIsLost(host);
      assertAwakeSince(this.#context, checkedAtMs); // after a stall, its knowledge of the host may be stale
      if (this.#isReachable(host)) throw this.#stillOnline(host); // it has come back meanwhile
      await this.#context.removeHost(host);
    } finally {
      if (this.#current?.host === host)
        this.#current = { host, untilMs: clock.now() + propagationMs };
    }
    events.emit('host.removed', `${host} was removed from the cluster`, undefined, { host });
  }

  /** Rejects with `conflict` if the host is online. A daemon that has just started must wait first: the others connect
   * to it some hundred milliseconds later. A host whose daemon has just stopped gets `graceMs` to count as offline. */
  async #assertOffline(host: HostId, graceMs: number): Promise<void> {
    const { clock, timings, upSinceMs } = this.#context;
    const leftMs = upSinceMs() + timings.failAfterMs - clock.now();
    if (leftMs > 0) await pause(clock, leftMs);
    // All of it, so that the other hosts come to the same verdict.
    if (graceMs > 0 && this.#isReachable(host)) await pause(clock, graceMs);
    if (this.#isReachable(host)) throw this.#stillOnline(host);
  }

  #isReachable(host: HostId): boolean {
    const { ha, storage } = this.#context;
    const isUp = ha.hosts().some((known) => known.host === host && isOnline(known));
    return isUp || storage.reachableHosts().includes(host);
  }

  #stillOnline(host: HostId): HoldfastError {
    // The advice is part of the message, because this error may come from another host, and hints are not sent.
    const text = `${host} is still online, as seen from ${this.#self}. Stop its VMs and its daemon first. If you just have, try again in a few seconds`;
    return new HoldfastError('conflict', text);
  }

  /** Rejects with all reasons against the removal, so that a user who then forces it knows each of them. */
  async #assertNothingIsLost(host: HostId): Promise<void> {
    const { storage, isLastIssuer } = this.#context;
    if (storage.graces().has(host)) {
      const text = `${host} is up and has intact guests; only its daemon is silent`;
      const hint = advise`Start its daemon and move its VMs away, or wait for the grace to end. ${option('force', '`--force`')} gives its guests up.`;
      throw new HoldfastError('conflict', text, { hint });
    }
    const minority = this.#minorityText(host);
    const reasons = minority === null ? [] : [minority];
    const hasOnlyKey = isLastIssuer(host);
    if (hasOnlyKey) {
      reasons.push(
        `Without ${host} no host can join: no other host has the key of the cluster CA (ca.key)`,
      );
    }
    if (reasons.length > 0) {
      const text = [...reasons, ...this.#lossTexts(host), ...this.#ruleTexts(host)].join('. ');
      if (minority === null) {
        const hint = lossHint(host, { hasOnlyKey, hasData: this.#lostWithout(host).length > 0 });
        throw new HoldfastError('last-copy', text, { hint });
      }
      const hint = advise`Run the command on a host that reaches most of the others. If you are sure that they are off, use ${option('force', '`--force`')}.`;
      throw new HoldfastError('conflict', text, { hint });
    }
    await this.#agreeToRemove(host);
    await storage.caughtUp(); // a host that has just started knows few objects
    const lost = this.#lostWithout(host);
    const rules = this.#ruleTexts(host);
    if (lost.length > 0) {
      const hint = lossHint(host, { hasOnlyKey, hasData: true });
      throw new HoldfastError('last-copy', [lostText(host, lost), ...rules].join('. '), { hint });
    }
    const atRisk = possiblyOnlyOn(host, storage.reachableHosts(), listObjects(this.#context, {}));
    if (atRisk.length === 0) return this.#assertRulesHold(host);
    const text = `${host} may have the only in-sync replica of these objects, because most of their voters are unreachable: ${atRisk.join(', ')}`;
    throw new HoldfastError('last-copy', [text, ...rules].join('. '));
  }

  #assertRulesHold(host: HostId): void {
    const [text] = this.#ruleTexts(host);
    if (text === undefined) return;
    const [vm] = this.#tiedVms(host);
    const lift = action('PATCH /v1/vms/:vm', { vm, body: { affinity: null } });
    const hint = advise`Add another host to the affinity of each VM, or lift that rule: ${lift}.`;
    throw new HoldfastError('rule-violation', text, { hint });
  }

  #ruleTexts(host: HostId): string[] {
    const vms = namesText(this.#tiedVms(host));
    const text = `Without ${host} these VMs could run on any host, although their affinity is required: ${vms}`;
    return vms === '' ? [] : [text];
  }

  #tiedVms(host: HostId): string[] {
    return tiedTo(host, this.#context.hostSites(), this.#context.storage.vms());
  }

  /** Says why this host may itself be the one that is cut off; null if it reaches a majority. A host in the minority
   * would remove those that continue without it, and does not know what they have done since. */
  #minorityText(removed: HostId): string | null {
    const self = this.#self;
    const reached = this.#context.storage.reachableHosts();
    const all = this.#allHosts();
    const unreached = all.filter((host) => !reached.includes(host));
    // Half of the hosts is not enough, or each half would remove the other. Two hosts cannot tell either, but need no
    // force: what only one of them holds is protected by the check for losses.
    if (2 * unreached.length < all.length || all.length === 2) return null;
    const names = unreached.filter((host) => host !== removed).join(', ');
    return `${self} cannot reach ${names} either, so ${self} itself may be cut off`;
  }

  /** Sentences that say what is lost without the host: permanently, and while other hosts stay offline. */
  #lossTexts(host: HostId): string[] {
    const { storage } = this.#context;
    const lost = this.#lostWithout(host);
    const blocked = dependentOn(
      host,
      storage.reachableHosts(),
      listObjects(this.#context, {}),
    ).filter((name) => !lost.includes(name));
    const blockedText = `Without ${host} these objects are inaccessible while other hosts are offline: ${blocked.join(', ')}`;
    return [
      ...(lost.length > 0 ? [lostText(host, lost)] : []),
      ...(blocked.length > 0 ? [blockedText] : []),
    ];
  }

  #lostWithout(host: HostId): string[] {
    const hosts = this.#allHosts();
    const items = this.#context.storage.bin
      .objects()
      .filter(({ object }) => dependsOn(host, hosts, object))
      .map(({ item }) => `${item} in the recycle bin`);
    return [...dependentOn(host, hosts, listObjects(this.#context, {})), ...new Set(items)];
  }

  #allHosts(): HostId[] {
    return this.#context.storage.hosts().map(({ host }) => host);
  }

  /** Ensures that only one host at a time counts what would be left after a removal. Rejects with `conflict`. */
  async #agreeToRemove(host: HostId): Promise<void> {
    const { ha, timings } = this.#context;
    this.#current = { host, untilMs: Number.POSITIVE_INFINITY }; // it may take long: this host's device may be slow
    const others = ha
      .hosts()
      .filter((one) => one.host !== this.#self && isOnline(one) && isOnHaNetwork(one, timings));
    await Promise.all(
      others.map((one) =>
        this.#peer.ask(one.host, 'manager.removing', { host }, timings.changeTimeoutMs),
      ),
    );
  }
}

function lostText(host: HostId, objects: readonly string[]): string {
  return `Without ${host} these objects are lost permanently: ${objects.join(', ')}`;
}

function lossHint(
  host: HostId,
  { hasOnlyKey, hasData }: Record<'hasOnlyKey' | 'hasData', boolean>,
): string {
  const commands = [
    ...(hasOnlyKey ? ['`holdfast host share-ca-key`'] : []),
    ...(hasData ? [`\`holdfast host maintenance on ${host} --evacuate-data\``] : []),
  ];
  return `Start ${host} again, run ${commands.join(' and ')}, and stop it. If it is lost permanently, accept the loss with \`holdfast host remove ${host} --force\`.`;
}
