// `holdfast network` on the host that the user has asked. It writes the order; each host does its own turn (turn.ts).

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import type { HostId } from '../../../model/ids.ts';
import {
  changeRefusal,
  isChanging,
  type NetworkOrder,
} from '../../../model/network/host-change.ts';
import {
  addressesIn,
  type HostLayout,
  isLinkLocal,
  lowersOf,
} from '../../../model/network/host-layout.ts';
import type { NetworkReport } from '../../../model/network/host-report.ts';
import { fileOf } from '../../../model/network/network-file.ts';
import { joined } from '../../../model/primitives/mutex.ts';
import { AnyNetwork } from '../../../peer/any-network.ts';
import type {
  HostNetworkReply,
  NetworkChangeReply,
  NetworkFile,
  NetworkPlan,
  NetworkRequest,
} from '../../../schema/network/host-network.ts';
import type { HostContext } from '../../context/host.ts';
import type { Rivals } from '../../services/rivals/rivals.ts';
import type { Capacity } from '../capacity/capacity.ts';
import type { PlannedDowntime } from '../maintenance/planned-downtime.ts';
import type { HostNetworkMessages } from './messages.ts';
import { inspectAll, type NetworkContext, planChange } from './plan.ts';
import { changeNextStep, changeProgressOf, changeStatusOf, isNetworkChanging } from './status.ts';
import { ChangeTurn } from './turn.ts';

const detailTimeoutMs = 500;
const none = {
  id: null,
  since: null,
  current: null,
  problem: null,
  nextStep: null,
  hosts: [],
} as const;

export class HostNetworks {
  readonly #context: NetworkContext;

  constructor(context: HostContext, capacity: Capacity, downtime: PlannedDowntime, rivals: Rivals) {
    const network = new AnyNetwork<HostNetworkMessages>(context.peers);
    this.#context = { ...context, capacity, network, rivals, maintenance: downtime.maintenance };
    rivals.watch('networkChange', () => isNetworkChanging(context));
    const { hostNetwork: port, self } = context;
    const turn = port && new ChangeTurn(this.#context, downtime, port);
    // Each look starts several programs, so those who ask at the same time share one.
    const inspect = joined(() => {
      if (port === undefined)
        throw new HoldfastError('conflict', `${self} has no network to manage`);
      return port.inspect();
    });
    network.serve('hostNetwork.inspect', inspect);
    network.serve('hostNetwork.detail', () => turn?.detail ?? null);
    network.serve('hostNetwork.echo', (text) => text);
  }

  async hosts(): Promise<HostNetworkReply[]> {
    return [...(await inspectAll(this.#context))].map(([name, report]) =>
      typeof report === 'string'
        ? { name, answered: false, problem: report, isDamaged: false, interfaces: [] }
        : {
            name,
            answered: true,
            problem: report.problem,
            isDamaged: report.isDamaged,
            interfaces: report.links,
          },
    );
  }

  /** The file that describes what the hosts have now. A host that does not answer is left out, and so is left alone. */
  async file(): Promise<NetworkFile> {
    const reports = [...(await inspectAll(this.#context))].flatMap(([host, report]) =>
      typeof report === 'string' ? [] : { host, report },
    );
    const ips = reports.flatMap(({ report }) => addressesIn(report.found).map(({ ip }) => ip));
    const isLocal = (ip: string): boolean =>
      isLinkLocal(ip) || ips.indexOf(ip) < ips.lastIndexOf(ip);
    return fileOf(new Map(reports.map(({ host, report }) => [host, describedBy(report, isLocal)])));
  }

  async plan(request: NetworkRequest): Promise<NetworkPlan> {
    return (await planChange(this.#context, request)).plan;
  }

  /** Resolves when the order is saved. One without turns is done at once, and ends the warning of an earlier one. */
  async begin(request: NetworkRequest): Promise<NetworkChangeReply> {
    const context = this.#context;
    const { settings, clock, random } = context;
    await settings.catchUp();
    const last = settings.get('networkChange');
    const { plan, turns, addresses } = await planChange(context, request);
    if (plan.refusals.length > 0) throw changeRefusal(plan.refusals);
    const outdated = changeRefusal([{ text: 'the hosts have changed since the plan was made' }]);
    if ((request.plan ?? plan.id) !== plan.id) throw outdated;
    const { takeOver = false, allowDowntime = false } = request;
    const base = { id: random.id().slice(0, 16), since: clock.wallTime(), isCancelled: false };
    const order: NetworkOrder = { ...base, turns, addresses, takeOver, allowDowntime };
    const refusal = (reasons: readonly string[]) =>
      changeRefusal(reasons.map((text) => ({ text })));
    await context.rivals.begin({ kind: 'networkChange' }, refusal, (set) => {
      if (settings.get('networkChange')?.id !== last?.id) throw outdated;
      return set('networkChange', order);
    });
    return this.status();
  }

  async cancel(): Promise<NetworkChangeReply> {
    await this.#context.settings.change('networkChange', () => {
      const status = changeStatusOf(this.#context);
      if (status !== null && status.state !== 'done' && status.state !== 'cancelled')
        return { ...status.order, isCancelled: true };
      const hint = advise`${action('GET /v1/network')} shows what the hosts have.`;
      throw new HoldfastError('conflict', 'No change of the network is under way', { hint });
    });
    return this.status();
  }

  async status(): Promise<NetworkChangeReply> {
    const context = this.#context;
    const before = changeStatusOf(context);
    const working = isChanging(before?.state ?? 'none') ? before?.turn?.host : undefined;
    const detail = await (working === undefined
      ? null
      : context.network
          .ask(working as HostId, 'hostNetwork.detail', null, detailTimeoutMs)
          .catch(() => 'it does not answer'));
    const status = changeStatusOf(context);
    if (status === null) return { state: 'none', ...none };
    const { order, state, turn, problem } = status;
    const current = turn?.host ?? null;
    const hosts = order.turns.map(({ host: name }) => {
      const {
        step = 'pending',
        isKept = false,
        warnings = [],
      } = changeProgressOf(context, order, name) ?? {};
      const isAsked = name === working && name === current && isChanging(state);
      return { name, step, detail: isAsked ? detail : null, isKept, warnings };
    });
    const nextStep = changeNextStep(context, status)?.hint ?? null;
    return { id: order.id, state, since: order.since, current, problem, nextStep, hosts };
  }
}

/** What Holdfast manages. On a host where that is nothing, what others have built on its ports; a bridge without a port
 * may be that of Docker or libvirt. A port whose addresses are all local to its host leads to the BMC, whose own software
 * sets it up. */
function describedBy(
  { kept, found, links, strays }: NetworkReport,
  isLocal: (ip: string) => boolean,
): HostLayout {
  if (Object.keys(kept).length > 0) return kept;
  const isWired = (name: string): boolean =>
    found[name]?.type === 'port' || lowersOf(found[name]).some(isWired);
  const hasOwnAddress = (name: string): boolean =>
    found[name]?.dhcp === true ||
    addressesIn(found).some(({ ip, on }) => on === name && !isLocal(ip));
  const isUsed = (name: string): boolean =>
    found[name]?.type !== 'port' ||
    hasOwnAddress(name) ||
    Object.values(found).some((it) => lowersOf(it).includes(name));
  const isListed = (name: string): boolean =>
    strays.includes(name) || links.some((it) => it.name === name && it.managedBy === 'ifupdown');
  return Object.fromEntries(
    Object.entries(found).filter(([name]) => (isWired(name) && isUsed(name)) || isListed(name)),
  );
}
