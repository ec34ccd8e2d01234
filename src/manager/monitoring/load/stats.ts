// The load of VMs and hosts, for charts and lists. Each host keeps what it has measured, and sends it only on request.
// The series of a VM that has moved is put together from all hosts.

import { HoldfastError } from '../../../model/errors.ts';
import type { HostId, VmId } from '../../../model/ids.ts';
import { type LoadRange, loadRanges } from '../../../model/monitoring/load-ranges.ts';
import { type Message, typedPeer } from '../../../peer/typed-peer.ts';
import type {
  ClusterLoadReply,
  HostStatsReply,
  LoadSample,
  VmStatsReply,
} from '../../../schema/monitoring/stats.ts';
import { hostOf } from '../../services/vm/views.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { LoadSampler, machineSeries } from './sampler.ts';

const responseTimeoutMs = 3000;
const defaultSpanMs = 15 * 60_000;

interface Period {
  /** A wall time. */
  readonly after: number;
  /** Absent: the last 15 minutes. */
  readonly range?: LoadRange;
}

interface OwnLoad extends Pick<ClusterLoadReply, 'hosts'> {
  readonly vms: readonly (LoadSample & { readonly vm: VmId })[];
}

interface StatsMessages {
  'stats.vm': Message<Period & { readonly vm: VmId }, readonly LoadSample[]>;
  'stats.host': Message<Period, readonly LoadSample[]>;
  'stats.latest': Message<null, OwnLoad>;
}

export function createLoadStats(context: ManagerContext) {
  const { self, runner, views, members, isWitness } = context;
  const sampler = new LoadSampler(context);
  const peer = typedPeer<StatsMessages>(context.peer);
  peer.serve('stats.vm', (request) => own(request.vm, request));
  peer.serve('stats.host', (period) => own(machineSeries, period));
  peer.serve('stats.latest', () => ownLatest());

  /** Null for a host that does not answer. */
  function askEach<Name extends keyof StatsMessages>(
    hosts: readonly HostId[],
    type: Name,
    request: StatsMessages[Name]['request'],
  ): Promise<(StatsMessages[Name]['response'] | null)[]> {
    return Promise.all(
      hosts.map((host) => peer.ask(host, type, request, responseTimeoutMs).catch(() => null)),
    );
  }

  function own(id: string, { after, range }: Period): LoadSample[] {
    const start = context.clock.wallTime() - (range ? loadRanges[range].spanMs : defaultSpanMs);
    return sampler.samples(id, range ?? 'hour', Math.max(after, start));
  }

  function ownLatest(): OwnLoad {
    const machine = sampler.latest(machineSeries);
    return {
      hosts: machine === null ? [] : [{ host: self, ...machine }],
      vms: runner.running().flatMap(({ vm }) => {
        const sample = sampler.latest(vm);
        return sample === null ? [] : [{ vm, ...sample }];
      }),
    };
  }

  return {
    async ofVm(nameOrId: string, period: Period): Promise<VmStatsReply> {
      const view = views.find(nameOrId);
      const { vm, name } = view;
      const host = hostOf(views, view);
      const asked = members().filter((member) =>
        period.range ? !isWitness(member) : member === host,
      );
      const parts = await askEach(asked, 'stats.vm', { vm, ...period });
      const unreachable = asked.filter((_host, index) => parts[index] === null);
      if (!period.range && unreachable.length > 0)
        throw new HoldfastError(
          'unreachable',
          `Host ${host}, which runs VM ${name}, is unreachable`,
        );
      const samples = parts.flatMap((part) => part ?? []).sort((a, b) => a.at - b.at);
      const { intervalMs } = loadRanges[period.range ?? 'hour'];
      return { vm, name, host, intervalMs, samples, ...(period.range && { unreachable }) };
    },

    async ofHost(name: string, period: Period): Promise<HostStatsReply> {
      const host = members().find((member) => member === name);
      if (host === undefined)
        throw new HoldfastError('unknown-host', `The cluster has no host ${name}`);
      const samples = await peer
        .ask(host, 'stats.host', period, responseTimeoutMs)
        .catch((cause: unknown) => {
          throw new HoldfastError('unreachable', `Host ${host} is unreachable`, { cause });
        });
      return { host, intervalMs: loadRanges[period.range ?? 'hour'].intervalMs, samples };
    },

    async latest(): Promise<ClusterLoadReply> {
      const hosts = members();
      const parts = await askEach(hosts, 'stats.latest', null);
      const named = (host: HostId, sample: OwnLoad['vms'][number]) => {
        const name = context.storage.vm(sample.vm)?.name;
        return name === undefined ? [] : { name, host, ...sample };
      };
      return {
        hosts: parts.flatMap((part) => part?.hosts ?? []),
        vms: hosts.flatMap((host, at) => parts[at]?.vms.flatMap((it) => named(host, it)) ?? []),
      };
    },
  };
}
