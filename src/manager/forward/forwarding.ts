// Wraps the local manager: while the storage network is split, a request about a VM that this host cannot reach goes
// over the HA network to a host that can (docs/internals/protocols/forwarding.md). Without such a host, the local
// manager gets the request, and says what is missing.

import { HoldfastError, isError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { Manager, VmDetail, VmInfo, VmRequest } from '../api.ts';
import type { RepositoryTasks } from '../backup/repository/admin.ts';
import type { VmViews } from '../vm/views.ts';
import type { Arguments, Calls, Result, VmMethod } from './messages.ts';
import { readRouted, setRouted } from './metadata.ts';
import { Proxies, type ProxiesOptions } from './proxies.ts';
import { ForwardRpc, type ForwardRpcOptions, isRead } from './rpc.ts';

type ForwardingOptions = ProxiesOptions &
  ForwardRpcOptions & {
    readonly views: VmViews;
    readonly repository: RepositoryTasks;
    /** Throws if this host has stalled since. */
    readonly assertAwakeSince: (atMs: number) => void;
  };

export function withForwarding<Local extends Manager>(
  local: Local,
  options: ForwardingOptions,
): Local {
  const { peer, views, clock, assertAwakeSince } = options;
  const calls = callsOf(local, options.repository);
  const proxies = new Proxies(options);
  const rpc = new ForwardRpc(options, calls);

  /** The user may have retried elsewhere if this host has stalled while it looked for a proxy. */
  async function awake<Found>(search: Promise<Found>): Promise<Found> {
    const askedAtMs = clock.now();
    const found = await search;
    assertAwakeSince(askedAtMs);
    return found;
  }

  async function viaProxy<Name extends VmMethod>(
    method: Name,
    args: Arguments<Name>,
  ): Promise<Result<Name>> {
    const [name] = args;
    const search = proxies.routes([name]);
    const { host, vm } = (await (isRead(method) ? search : awake(search)))(name);
    const byId = args.with(0, vm) as Arguments<Name>;
    return host === null ? calls[method](...byId) : rpc.call(host, method, byId);
  }

  /** Another host resolves a name only when the probe arrives, so it might name a VM that is newer than the request. */
  async function removeUnknownVm(...args: Arguments<'removeVm'>): Promise<void> {
    const [nameOrId] = args;
    const { host, vm } = (await awake(proxies.routes([nameOrId])))(nameOrId);
    if (host !== null && vm === nameOrId) return rpc.call(host, 'removeVm', args);
    throw new HoldfastError('unknown-vm', `There is no VM ${nameOrId}`, {
      todo: `${host} knows a VM of this name. To remove it from here, use its id, ${vm}.`,
    });
  }

  function routed<Name extends VmMethod>(method: Name) {
    return (...args: Arguments<Name>): Promise<Result<Name>> =>
      proxies.mayHelp([args[0]]) ? viaProxy(method, args) : calls[method](...args);
  }

  /** The guest of this host can be stopped whatever it reaches, and a proxy would only send the request back. */
  function runsHere(name: string): boolean {
    try {
      return views.running(views.find(name))?.host === peer.self;
    } catch {
      return false;
    }
  }

  async function showVm(name: string): Promise<VmDetail> {
    if (!proxies.mayHelp([name])) return local.showVm(name);
    const route = (await proxies.routes([name]))(name);
    if (route.host === null) return local.showVm(route.vm);
    const detail = await rpc.call(route.host, 'showVm', [route.vm]);
    const whose = `this is the view of ${route.host}, because ${peer.self} cannot reach its objects`;
    return { ...detail, note: detail.note === null ? whose : `${detail.note}; ${whose}` };
  }

  /** Placement fails before anything is created, so a second attempt does not repeat any of the first. */
  async function creatorAfter(error: unknown, request: VmRequest): Promise<HostId> {
    if (!isError(error, 'policy-unsatisfiable')) throw error;
    const host = await awake(proxies.forCreation(request));
    if (host === null) throw error;
    return host;
  }

  function createVm(request: VmRequest): Promise<VmInfo> {
    return local
      .createVm(request)
      .catch(async (error: unknown) =>
        rpc.call(await creatorAfter(error, request), 'createVm', [request]),
      );
  }

  return {
    ...local,
    showVm,
    createVm,
    repository: routedRepository(options.repository, rpc, creatorAfter),
    ...routedRequests(local, routed),
    stopVm: (name, how) => (runsHere(name) ? local.stopVm : routed('stopVm'))(name, how),
    removeVm: (name, ...condition) =>
      proxies.mayHelp([name]) && !proxies.knows(name)
        ? removeUnknownVm(name, ...condition)
        : routed('removeVm')(name, ...condition),
    async readMetadata(service, key, names) {
      if (names === undefined || !proxies.mayHelp(names)) {
        return local.readMetadata(service, key, names);
      }
      return readRouted(
        { local: calls, rpc, routes: await proxies.routes(names) },
        service,
        key,
        names,
      );
    },
    async setMetadata(changes) {
      const names = changes.map(({ vm }) => vm);
      if (!proxies.mayHelp(names)) return local.setMetadata(changes);
      return setRouted({ local: calls, rpc, routes: await awake(proxies.routes(names)) }, changes);
    },
    // These move disk data through a socket on this machine, so they cannot be forwarded.
    serveDisk: (name, request) => namingProxy(proxies, name, local.serveDisk(name, request)),
    importDisk: (name, ...rest) => namingProxy(proxies, name, local.importDisk(name, ...rest)),
    importVm: (request) =>
      local.importVm(request).catch(async (error: HoldfastError) => {
        throw runThere(error, await creatorAfter(error, request));
      }),
  } satisfies Manager;
}

function callsOf(local: Manager, repository: RepositoryTasks): Calls {
  const { snapshots, migrations, backupSchedules } = local;
  return {
    ...local,
    beginRestore: (...args) => repository.beginRestore(...args),
    listSnapshots: (...args) => snapshots.list(...args),
    createSnapshot: (...args) => snapshots.create(...args),
    revertSnapshot: (...args) => snapshots.revert(...args),
    removeSnapshot: (...args) => snapshots.remove(...args),
    startMigration: (...args) => migrations.start(...args),
    cancelMigration: (...args) => migrations.cancel(...args),
    setSchedule: (...args) => backupSchedules.set(...args),
    runSchedule: (...args) => backupSchedules.run(...args),
    removeSchedule: (...args) => backupSchedules.remove(...args),
  };
}

/** The requests that go to a proxy as they are. */
function routedRequests(
  { migrations, backupSchedules }: Manager,
  routed: <Name extends VmMethod>(
    method: Name,
  ) => (...args: Arguments<Name>) => Promise<Result<Name>>,
) {
  return {
    startVm: routed('startVm'),
    rebootVm: routed('rebootVm'),
    resetVm: routed('resetVm'),
    changeVm: routed('changeVm'),
    setBoot: routed('setBoot'),
    setRequired: routed('setRequired'),
    setCdromEjected: routed('setCdromEjected'),
    setDiskPolicy: routed('setDiskPolicy'),
    suspendVm: routed('suspendVm'),
    cloneVm: routed('cloneVm'),
    createBackup: routed('createBackup'),
    addDisk: routed('addDisk'),
    removeDisk: routed('removeDisk'),
    moveDisk: routed('moveDisk'),
    resizeDisk: routed('resizeDisk'),
    snapshots: {
      list: routed('listSnapshots'),
      create: routed('createSnapshot'),
      revert: routed('revertSnapshot'),
      remove: routed('removeSnapshot'),
    },
    migrations: {
      ...migrations,
      start: routed('startMigration'),
      cancel: routed('cancelMigration'),
    },
    backupSchedules: {
      list: (vm) => backupSchedules.list(vm),
      own: () => backupSchedules.own(),
      set: routed('setSchedule'),
      run: routed('runSchedule'),
      remove: routed('removeSchedule'),
    },
  } satisfies Partial<Manager>;
}

/** A restore is forwarded like a creation. */
function routedRepository(
  repository: RepositoryTasks,
  rpc: ForwardRpc,
  creatorAfter: (error: unknown, request: VmRequest) => Promise<HostId>,
): Manager['repository'] {
  return {
    list: (request) => repository.list(request),
    verify: (...args) => repository.verify(...args),
    prune: (...args) => repository.prune(...args),
    async restore(backup, request, check, user) {
      const order = await repository.orderRestore(backup, request, check);
      return repository.beginRestore(order, user).catch(async (error: unknown) => {
        const host = await creatorAfter(error, order.copy.request);
        return rpc.call(host, 'beginRestore', [order, user]);
      });
    },
  };
}

function namingProxy<Value>(proxies: Proxies, name: string, work: Promise<Value>): Promise<Value> {
  return work.catch(async (error: unknown) => {
    const isCutOff = isError(error, 'inaccessible') || isError(error, 'unknown-vm');
    if (!isCutOff || !proxies.mayHelp([name])) throw error;
    const { host } = (await proxies.routes([name]))(name);
    throw host === null ? error : runThere(error, host);
  });
}

function runThere({ code, message }: HoldfastError, host: HostId): HoldfastError {
  const todo = `Run the command on ${host}, which reaches more hosts on the storage network.`;
  return new HoldfastError(code, message, { todo });
}
