// Removes a host from the cluster for good. That must cost nobody anything unless the user forces it: the host must be
// silent, and not be needed for an object by those that stay. All that this host knows of both may be old, so it asks the
// others first.

import type { Ha } from '../../ha/api.ts';
import { HoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Timings } from '../../model/limits.ts';
import type { Peer } from '../../peer/peer.ts';
import { failing } from '../../peer/replies.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import type { ObjectView, Storage } from '../../storage/api/storage.ts';
import type { EventLog } from '../../telemetry/event-log.ts';
import type { Manager, ObjectInfo } from '../api.ts';
import { isHeard, isOnHaNetwork } from '../vm/views.ts';

/** How long it takes until all hosts have heard of a removal. */
const removalMs = 3000;

export function createHostRemoval(options: {
  readonly storage: Storage;
  readonly ha: Ha;
  readonly events: EventLog;
  readonly removeHost: (host: HostId) => Promise<void>;
  readonly isLastIssuer: (host: HostId) => boolean;
  readonly peer: Peer;
  readonly clock: Clock;
  readonly timings: Timings;
  readonly upSinceMs: () => number;
  readonly objects: () => ObjectInfo[];
  readonly assertAwakeSince: (atMs: number) => void;
}): Manager['removeHost'] {
  const { storage, ha, events, peer, clock, timings } = options;
  const self = peer.self;
  let removals: Promise<void> = Promise.resolve();
  /** The host that this host is removing or has removed, and when all hosts have heard of that. */
  let removing: { readonly host: HostId; readonly untilMs: number } | null = null;

  peer.on('manager.removing', (_from, body, _payload, reply) => {
    const { host } = body as { host: HostId };
    // Only the link between that host and the one that removes it may be cut.
    assertSilent(host).then(() => {
      const isOver = removing === null || clock.now() > removing.untilMs;
      if (isOver || removing?.host === host) return reply.ok(null);
      const text = `${removing?.host} is being removed just now, by ${self}; try again in some seconds`;
      reply.fail(new HoldfastError('conflict', text));
    }, failing(reply));
  });

  /** Returns what could be used with `hosts` and `host`, but not without `host`. */
  function onlyWith(host: HostId, hosts: readonly HostId[]): string[] {
    const all = new Set([...hosts, host]);
    const others = new Set(hosts.filter((one) => one !== host));
    const hasSome = ({ votes, components }: ObjectInfo) =>
      [...votes, ...components].some((one) => one.host === host);
    return options
      .objects()
      .filter(hasSome)
      .filter((object) => isWhole(object, all, true) && !isWhole(object, others, false))
      .map(({ vmName, label }) => (label === 'namespace' ? vmName : `${vmName}/${label}`));
  }

  /** Returns why this host may be cut off itself; null if it sees most hosts. A host that is cut off would remove those
   * that go on without it, and it does not know what they have done since. */
  function cutOffFrom(without: HostId): string | null {
    const reached = storage.reachableHosts();
    const all = storage.hosts().map((known) => known.host);
    const silent = all.filter((known) => !reached.includes(known));
    // Seeing half of the hosts is not enough, or each half would remove the other. Two hosts can not tell either, but
    // need no force: what is on one only stays.
    if (2 * silent.length < all.length || all.length === 2) return null;
    const names = silent.filter((known) => known !== without).join(', ');
    return `${self} does not reach ${names} either: it may be ${self} that is cut off. Ask a host that reaches most of them, or use --force`;
  }

  /** Returns one sentence, or none if there are no names. */
  const listed = (what: string, names: readonly string[]): string[] =>
    names.length === 0 ? [] : [`${what}: ${names.join(', ')}`];

  function lostWithout(host: HostId): string[] {
    return onlyWith(
      host,
      storage.hosts().map((known) => known.host),
    );
  }

  /** Returns the disks of which the host may have the only copy by now. If most of their voters are silent, they may
   * have gone on with the host since, and without all other copies. */
  function perhapsAhead(host: HostId): string[] {
    const reached = new Set(storage.reachableHosts());
    return options
      .objects()
      .filter(({ components }) => components.some((one) => one.host === host))
      .filter(({ voters }) => 2 * voters.filter((one) => reached.has(one)).length <= voters.length)
      .map(({ vmName, label }) => `${vmName}/${label}`);
  }

  /** Returns sentences that say what is lost without the host: for good, and if no host that is silent now comes
   * back. */
  function lossesWithout(host: HostId): string[] {
    const lost = lostWithout(host);
    const missed = onlyWith(host, storage.reachableHosts()).filter((one) => !lost.includes(one));
    return [
      ...listed(neverUsed(host), lost),
      ...listed(`While others stay away nobody can use these without ${host}`, missed),
    ];
  }

  function answers(host: HostId): boolean {
    const isUp = ha.hosts().some((known) => known.host === host && isHeard(known));
    return isUp || storage.reachableHosts().includes(host);
  }

  /** Rejects with `conflict` if the host answers. A daemon that was just started has to listen first: others call it
   * some hundred milliseconds later. */
  async function assertSilent(host: HostId): Promise<void> {
    const leftMs = options.upSinceMs() + timings.failAfterMs - clock.now();
    if (leftMs > 0) await pause(clock, leftMs);
    if (answers(host)) throw stillAnswers(host);
  }

  function stillAnswers(host: HostId): HoldfastError {
    const text = `${host} answers ${self}: stop its VMs and its daemon first, then remove it`;
    return new HoldfastError('conflict', text);
  }

  /** Removes hosts one after the other: of two that hold copies of the same object, only the first may go. */
  function removeHost(name: string, wanted: { readonly force?: boolean } = {}): Promise<void> {
    const removed = removals.then(() => removeNow(name, wanted));
    removals = removed.catch(() => undefined);
    return removed;
  }

  async function removeNow(
    name: string,
    { force = false }: { readonly force?: boolean },
  ): Promise<void> {
    const known = ha.hosts().find(({ host }) => host === name);
    if (known === undefined)
      throw new HoldfastError('unknown-host', `The cluster has no host ${name}`);
    const { host } = known;
    await assertSilent(host);
    const askedAtMs = clock.now();
    try {
      if (!force) await assertSpared(host);
      options.assertAwakeSince(askedAtMs); // what it knows of the host may be old
      if (answers(host)) throw stillAnswers(host); // it has come back meanwhile
      await options.removeHost(host);
    } finally {
      if (removing?.host === host) removing = { host, untilMs: clock.now() + removalMs };
    }
    events.emit('host.removed', `${host} was removed from the cluster`);
  }

  /** Rejects with all reasons against the removal of the host, so that whoever then uses force knows each of them. */
  async function assertSpared(host: HostId): Promise<void> {
    const cutOff = cutOffFrom(host);
    const reasons = cutOff === null ? [] : [cutOff];
    if (options.isLastIssuer(host)) {
      reasons.push(
        `Without ${host} no host can ever join again: no other one has the cluster's key, ca.key`,
      );
    }
    if (reasons.length > 0) {
      const text = [...reasons, ...lossesWithout(host)].join('. ');
      throw new HoldfastError(cutOff === null ? 'last-copy' : 'conflict', text);
    }
    await agreeToRemove(host);
    await storage.caughtUp(); // a host that has just been started knows of few objects
    const [loss] = listed(neverUsed(host), lostWithout(host));
    if (loss !== undefined) throw new HoldfastError('last-copy', loss);
    const [doubt] = listed(
      `${host} may have the only good copy of these, as most of their voters are silent`,
      perhapsAhead(host),
    );
    if (doubt !== undefined) throw new HoldfastError('last-copy', doubt);
  }

  /** Makes sure that only one host at a time counts what would be left after a removal. Rejects with `conflict`. */
  async function agreeToRemove(host: HostId): Promise<void> {
    removing = { host, untilMs: Number.POSITIVE_INFINITY }; // it may take long: this host's device may be slow
    const others = ha
      .hosts()
      .filter((one) => one.host !== self && isHeard(one) && isOnHaNetwork(one, timings));
    const question = { host };
    await Promise.all(
      others.map((one) =>
        peer.ask(one.host, 'manager.removing', question, timings.changeTimeoutMs),
      ),
    );
  }

  return removeHost;
}

const neverUsed = (without: HostId): string => `Without ${without} nobody can ever use these again`;

/** Whether the object could be used if all these hosts answered: they have most voters, and a copy of each stripe that
 * has all writes. Votes and copies that a host does not have any more, or can not use, may never come back. They count
 * only with `isHopeful`. */
function isWhole(object: ObjectView, hosts: ReadonlySet<HostId>, isHopeful: boolean): boolean {
  const { voters, nextVoters, votes, components, inSync } = object;
  const counts = ({ host, state }: { readonly host: HostId; readonly state: string }) =>
    hosts.has(host) && (isHopeful || state !== 'degraded');
  const isMost = (group: readonly HostId[], all: typeof votes) => {
    const own = group.flatMap((host) => all.find((vote) => vote.host === host) ?? []);
    return 2 * own.filter(counts).length > group.length;
  };
  // A host that takes its own place with another store votes twice, the new store last.
  const isDecided = nextVoters.length === 0 || isMost(nextVoters, votes.toReversed());
  if (!isDecided || !isMost(voters, votes)) return false;
  const whole = components.filter((one) => inSync.includes(one.component) && counts(one));
  return components.every(({ stripe }) => whole.some((one) => one.stripe === stripe));
}
