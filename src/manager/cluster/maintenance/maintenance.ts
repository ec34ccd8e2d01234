// `host maintenance` and `host ok-to-stop` on the host that the user has asked. Maintenance is a cluster setting; the
// host that it names does the work (planned-downtime.ts).

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise, option } from '../../../model/facts/action.ts';
import type { HostId } from '../../../model/ids.ts';
import type { Precondition } from '../../../model/settings/editor.ts';
import type { SetSetting } from '../../../model/settings/settings.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import type {
  MaintenanceReply,
  MaintenanceRequestBody,
  StopVerdictReply,
} from '../../../schema/cluster/maintenance.ts';
import type { HostContext } from '../../context/host.ts';
import { evacuationRefusal } from './evacuation-check.ts';
import { hostGuests } from './host-guests.ts';
import type { MaintenanceMessages } from './messages.ts';
import type { Origins } from './origins.ts';
import { restartForecast } from './restart-forecast.ts';
import { createSiteMaintenance } from './site-maintenance.ts';
import { absentHosts, findHost, firstReasons, stopBlockersInSlices } from './stop-check.ts';

export type Maintenance = ReturnType<typeof createMaintenance>;

export function createMaintenance(context: HostContext, origins: Origins) {
  const { storage, settings, clock, timings } = context;
  const peer = typedPeer<MaintenanceMessages>(context.peer);

  async function status(host: HostId, leaving?: readonly HostId[]): Promise<MaintenanceReply> {
    const report = await peer
      .ask(host, 'maintenance.report', null, timings.failAfterMs)
      .catch(() => null);
    const setting = settings.get('maintenance', host);
    const listed = hostGuests(context).filter((it) => it.host === host);
    const unknown = { state: 'pending', to: null, percent: null, problem: null } as const;
    // A daemon that has just returned may not have adopted its guests yet.
    const reported = listed.some(({ awaitsDaemon }) => awaitsDaemon) ? undefined : report?.vms;
    const vms = reported ?? listed.map(({ vm, name }) => ({ vm, name, ...unknown }));
    const here = new Set(vms.map(({ vm }) => vm));
    const away = origins.boundFor(host).filter(([vm]) => !here.has(vm) && !origins.isTied(vm));
    const restarts = restartForecast(context, host, leaving);
    const { stuck = [], returning = [] } = report ?? {};
    return {
      host,
      on: setting !== null,
      since: setting?.since ?? null,
      evacuateData: setting?.evacuateData ?? false,
      ...(setting?.allowRestart && { allowRestart: true }),
      ...(restarts.length > 0 && { restarts }),
      ...(stuck.length > 0 && { stuck }),
      ...(returning.length > 0 && { returning }),
      confirmed: report?.isInMaintenance === (setting !== null),
      vms: setting === null ? [] : vms,
      away: away.flatMap(([vm]) => storage.vm(vm)?.name ?? []).sort(),
      ...storage.dataOn(host),
      dataProblem: storage.evacuationProblem(host),
      ...(report?.estimate && { estimate: report.estimate }),
    };
  }

  async function turnOn(set: SetSetting, host: HostId, request: MaintenanceRequestBody) {
    const before = settings.get('maintenance', host);
    const { force = false, evacuateData = before?.evacuateData ?? false } = request;
    // A repeated order is not checked again. Its new time gives failed migrations new attempts.
    const isChecked = force || before?.evacuateData === evacuateData;
    await storage.caughtUp();
    const refusal = isChecked
      ? null
      : await (evacuateData ? refusalToEvacuate : refusalToStop)(context, host);
    if (refusal !== null) throw refusal;
    const allowRestart = request.allowRestart ?? before?.allowRestart;
    const order = {
      since: clock.wallTime(),
      evacuateData,
      ...(allowRestart && { allowRestart }),
      ...(before?.isOfSite && { isOfSite: before.isOfSite }),
    };
    await set('maintenance', order, host);
  }

  return {
    ofSite: createSiteMaintenance(context, origins, status),
    /** Resolves when the change is saved; the VMs move afterwards. Unless forced, rejects with `conflict` if objects
     * depend on the host. */
    async set(name: string, request: MaintenanceRequestBody, condition?: Precondition) {
      const host = findHost(context, name);
      if (request.on) await settings.edit((set) => turnOn(set, host, request), condition);
      else await settings.change('maintenance', () => null, host, condition);
      return status(host);
    },
    status: async (name: string) => status(findHost(context, name)),
    /** Whether all objects stay accessible if these hosts stop together. */
    async okToStop(names: readonly string[]): Promise<StopVerdictReply> {
      const hosts = [...new Set(names)].map((name) => findHost(context, name));
      await storage.caughtUp();
      const blockers = await stopBlockersInSlices(context, hosts);
      const guests = hostGuests(context).filter(({ host }) => hosts.includes(host));
      const vms = guests.map(({ name }) => name).sort();
      return { hosts, ok: blockers.length === 0, blockers, vms };
    },
  };
}

function refusalToEvacuate(context: HostContext, host: HostId): HoldfastError | null {
  const refusal = evacuationRefusal(context, host);
  if (refusal === null) return null;
  const text = `The data of ${host} cannot be evacuated: ${firstReasons(refusal.reasons)}`;
  return new HoldfastError('conflict', text, { hint: refusal.hint });
}

async function refusalToStop(context: HostContext, host: HostId): Promise<HoldfastError | null> {
  const blockers = await stopBlockersInSlices(context, [host]);
  if (blockers.length === 0) return null;
  const reasons = firstReasons(blockers.map(({ text }) => text));
  const away = [...absentHosts(context).keys()].filter((it) => it !== host);
  const advice = blockers.every(({ isResyncing }) => isResyncing)
    ? advise`Wait until ${action('GET /v1/cluster/ok-to-stop', { query: { hosts: host } })} succeeds.`
    : advise`${away.length > 0 ? `Bring back ${away.join(', ')}, or move` : 'Move'} the data away with ${option('evacuateData', '--evacuate-data')}.`;
  return new HoldfastError('conflict', `${host} cannot go into maintenance: ${reasons}`, {
    hint: advise`${advice} ${option('force', '--force')} skips this check.`,
  });
}
