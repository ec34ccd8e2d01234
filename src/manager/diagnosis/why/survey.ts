// Collects what each reachable host sees. A host that is missing on the HA network is asked over the storage network,
// so an answer can look into another partition.

import { HoldfastError } from '../../../model/errors.ts';
import type { ClusterEvent } from '../../../model/events.ts';
import type { HostId } from '../../../model/ids.ts';
import { areTooManySilent } from '../../../model/monitoring/split.ts';
import { type TypedPeer, typedPeer } from '../../../peer/typed-peer.ts';
import { stallKinds } from '../../../ports/hypervisor/stalls.ts';
import type { Viewpoint } from '../../../schema/monitoring/why.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { isOnHaNetwork } from '../../services/vm/views.ts';
import type { ManagerContext } from '../../shared-context.ts';
import type { Observation, Subject, VmObservation, WhyMessages } from './messages.ts';

const observeTimeoutMs = 1000;

export interface Survey {
  readonly own: Observation;
  /** `own` comes first. */
  readonly all: readonly Observation[];
  readonly members: readonly HostId[];
}

export class Surveyor {
  readonly peers: readonly [ha: TypedPeer<WhyMessages>, storage: TypedPeer<WhyMessages>];
  readonly #context: ManagerContext;

  constructor(context: ManagerContext) {
    this.#context = context;
    this.peers = [typedPeer(context.peer), typedPeer(context.storagePeer)];
    for (const peer of this.peers) peer.serve('why.observe', (subject) => this.#observe(subject));
  }

  async survey(subject: Subject): Promise<Survey> {
    const { ha } = this.#context;
    const before = this.#observe(subject);
    const reached = new Set([...before.ha, ...before.storage]);
    reached.delete(before.by);
    const answers = await Promise.all(
      [...reached].sort().map((host) =>
        this.peerFor(host, before)
          .ask(host, 'why.observe', subject, observeTimeoutMs)
          .catch(() => []),
      ),
    );
    const own = this.#observe(subject); // the answers may have taken a second
    const members = ha.hosts().map(({ host }) => host);
    return { own, all: [own, ...answers.flat()], members };
  }

  /** The HA network, unless the host is silent there and the storage network reaches it. */
  peerFor(host: HostId, own: Observation): TypedPeer<WhyMessages> {
    const [ha, storage] = this.peers;
    const { suspectAfterMs } = this.#context.timings;
    const silentForMs = this.#context.ha.hosts().find((it) => it.host === host)?.silentForMs;
    const isOnHa = (silentForMs ?? suspectAfterMs) < suspectAfterMs && ha.isConnected(host);
    return !isOnHa && own.storage.includes(host) ? storage : ha;
  }

  #observe(subject: Subject): Observation {
    const { peer, ha, storage, timings, clock, hosts } = this.#context;
    const by = peer.self;
    const vm = 'vm' in subject ? this.#observeVm(subject.vm) : null;
    const isSelf = 'host' in subject && subject.host === by;
    const log = this.#context.events.all();
    // Every host logs the quarantines of all hosts.
    const isOwn = ({ type, details }: ClusterEvent) =>
      type !== 'host.quarantined' || details?.['host'] === by;
    const isRelevant = (event: ClusterEvent) =>
      vm === null ? isSelf && isOwn(event) : event.vm === vm.id;
    return {
      by,
      master: ha.master(),
      ha: ha.hosts().flatMap((host) => (isOnHaNetwork(host, timings) ? host.host : [])),
      storage: [...new Set([by, ...storage.reachableHosts()])],
      eventsSince: log[0]?.at ?? clock.wallTime(),
      events: Object.fromEntries(log.filter(isRelevant).map(({ type, at }) => [type, at])),
      vm,
      self: isSelf ? (hosts().find(({ name }) => name === by) ?? null) : null,
    };
  }

  #observeVm(nameOrId: string): VmObservation | null {
    const { views, ha, runner, clock, events } = this.#context;
    try {
      const view = views.find(nameOrId);
      const stalls = runner
        .stallsOf(view.vm)
        .filter(({ untilMs }) => Number.isFinite(untilMs))
        .map(({ kind, untilMs }) => ({
          text: stallKinds[kind].text,
          leftMs: untilMs - clock.now(),
        }));
      const kill = events.all().findLast((event) => event.vm === view.vm && isKill(event));
      return {
        id: view.vm,
        insight: this.#insight(view),
        failover: ha.failoverOf(view.vm),
        ...(stalls.length > 0 && { stalls }),
        ...(kill && { killed: { at: kill.at, evidence: kill.details?.['evidence'] as string } }),
      };
    } catch (error) {
      if (error instanceof HoldfastError) return null;
      throw error;
    }
  }

  /** Access to the record counts most, because without it a host cannot tell a stale guest from the VM. If the
   * guest's own host lacks a disk, it is no help that other hosts have it. */
  #insight(view: VmView): number {
    const { storage, views } = this.#context;
    const hasRecord = storage.accessibility([view.vm], 'namespace').get(view.vm)?.accessible;
    const place = views.running(view);
    const hasGuest = place !== null;
    const runsHere = place?.host === this.#context.peer.self && place.guest.state === 'running';
    if (runsHere && hasRecord && !view.accessible.accessible) return 8;
    return (
      4 * Number(hasRecord === true) + 2 * Number(hasGuest) + Number(view.accessible.accessible)
    );
  }
}

function isKill({ type, details }: ClusterEvent): boolean {
  return type === 'vm.exited' && details?.['cause'] !== undefined && details['cause'] !== 'revert';
}

export function viewpointOf({ own, all, members }: Survey): Viewpoint {
  const missingOnHa = members.filter((host) => !own.ha.includes(host));
  const missingOnStorage = members.filter((host) => !own.storage.includes(host));
  const neither = missingOnHa.filter((host) => missingOnStorage.includes(host));
  const only = (hosts: HostId[]) => hosts.filter((host) => !neither.includes(host));
  const isSilent = (host: HostId) => !all.some(({ by }) => by === host);
  const parts: [HostId[], (names: string) => string][] = [
    [neither, (names) => `it reaches ${names} on neither network`],
    [only(missingOnHa), (names) => `it does not reach ${names} on the HA network`],
    [only(missingOnStorage), (names) => `it does not reach ${names} on the storage network`],
    [only(members.filter(isSilent)), (names) => `${names} did not answer`],
  ];
  const gaps = parts.flatMap(([hosts, text]) => (hosts.length > 0 ? text(hosts.join(', ')) : []));
  // A dead host hides nothing.
  const isPart =
    gaps.length > Number(neither.length > 0) || areTooManySilent(members.length, neither.length);
  const limitation = isPart
    ? `${own.by} sees only a part of the cluster: ${gaps.join('; ')}.`
    : null;
  return { answeredBy: own.by, master: own.master, missingOnHa, missingOnStorage, limitation };
}
