// The long operations on hosts and on the whole cluster, as tasks.

import { HoldfastError, ifError } from '../../model/errors.ts';
import { advise, option } from '../../model/facts/action.ts';
import { isUpdating, stepTexts } from '../../model/ha/update.ts';
import { changeStepTexts } from '../../model/network/host-change.ts';
import { caRotationKind } from '../../model/operations/cluster-conflicts.ts';
import { counted } from '../../model/text/counted.ts';
import { afterDrainFix, unreadableText } from '../../model/text/unreadable-text.ts';
import type { DeviceDrainReply } from '../../schema/cluster/devices.ts';
import type {
  ClusterShutdownReply,
  HostShutdownReply,
  MaintenanceReply,
} from '../../schema/cluster/maintenance.ts';
import type { Manager } from '../api.ts';
import type { ShutdownRequest } from '../cluster/maintenance/cluster-shutdown.ts';
import type { DiskBalanceStatus } from '../data/disk/disk-balancing.ts';
import type { StartedTask, TaskControl } from '../services/tasks/registry.ts';

type User = string | null;

/** Shows work that is counted down. It may grow on the way. */
function countdown(total: number): (task: TaskControl, left: number, text: string) => void {
  let most = total;
  return (task, left, text) => {
    most = Math.max(most, left);
    task.progress(text, most === 0 ? null : (100 * (most - left)) / most);
  };
}

function dataLeft({ evacuateData, replicas, votes }: MaintenanceReply): number {
  return evacuateData ? replicas + votes : 0;
}

function maintenanceText(status: MaintenanceReply): string {
  const { host, confirmed, vms, replicas, votes, dataProblem } = status;
  if (!confirmed) return `Waiting for ${host} to answer`;
  const blocked = vms.find(({ state }) => state === 'blocked');
  if (blocked !== undefined) return `VM ${blocked.name} cannot leave: ${blocked.problem}`;
  if (vms.length > 0) return `${counted(vms.length, 'VM')} left`;
  return dataProblem ?? `${counted(replicas, 'replica')} and ${counted(votes, 'vote')} left`;
}

/** Follows a host whose maintenance has begun, until it is empty. Cancelling ends the maintenance. */
export function maintenanceTask(
  { tasks, maintenance }: Manager,
  user: User,
  first: MaintenanceReply,
): StartedTask<object> {
  const { host } = first;
  const show = countdown(first.vms.length + dataLeft(first));
  const cancel = () => maintenance.set(host, { on: false });
  const spec = { kind: 'host.maintenance', title: `Empty ${host} for maintenance`, user, cancel };
  return tasks.follow(host, spec, async (task) => {
    const status = await maintenance.status(host);
    if (!status.on) throw new HoldfastError('stopped', `The maintenance of ${host} was ended`);
    const left = status.vms.length + dataLeft(status);
    if (status.confirmed && left === 0) return { host };
    show(task, left, maintenanceText(status));
    return null;
  });
}

/** Follows a device whose drain has begun, until it is empty. Cancelling ends the drain. */
export function deviceDrainTask(
  { tasks, deviceDrains }: Manager,
  user: User,
  first: DeviceDrainReply,
): StartedTask<object> {
  const { host, device } = first;
  const store = first.store ?? device;
  const show = countdown(first.bytesLeft);
  const cancel = () => deviceDrains.cancel(host, store);
  const title = `Drain the device ${device} of ${host}`;
  return tasks.follow(store, { kind: 'host.drain-device', title, user, cancel }, async (task) => {
    const status = await deviceDrains.status(host, store).catch(ifError('unknown-object', null)); // it has been removed already
    if (status?.state === 'drained' && status.unreadable.length > 0) {
      const text = `The device is drained, but data is lost: ${unreadableText(status.unreadable)}`;
      throw new HoldfastError('bad-block', text, { hint: afterDrainFix });
    }
    if (status === null || status.state === 'drained') return { host, device };
    if (status.state === 'none') throw new HoldfastError('stopped', 'The drain was cancelled');
    const { replicas, bytesLeft } = status;
    const blocked = replicas.find(({ problem }) => problem !== null);
    const left = `${counted(replicas.length, 'replica')} left`;
    show(task, bytesLeft, blocked ? `${left}; ${blocked.disk}: ${blocked.problem}` : left);
    return null;
  });
}

/** Follows a cluster update while hosts are at work. It ends with this daemon, which the update outlives. */
export function updateTask({ tasks, update }: Manager, user: User): StartedTask<object> {
  const cancel = () => update.cancel();
  const spec = { kind: 'cluster.update', title: 'Update the cluster', user, cancel };
  return tasks.follow('', spec, async (task) => {
    const { state, hosts, problem } = await update.status();
    const done = hosts.filter(({ step }) => step === 'done').length;
    const current = hosts.find(({ step }) => step !== 'done');
    if (current === undefined) return { hosts: hosts.map(({ name }) => name) };
    if (state === 'failed')
      throw new HoldfastError('conflict', `The update has failed: ${problem}`);
    if (!isUpdating(state)) throw new HoldfastError('stopped', `The update was ${state}`);
    task.progress(`${current.name}: ${stepTexts[current.step]}`, (100 * done) / hosts.length);
    return null;
  });
}

/** Follows a change of the hosts' networks while hosts are at work. */
export function networkChangeTask(
  { tasks, hostNetworks }: Manager,
  user: User,
): StartedTask<object> {
  const cancel = () => hostNetworks.cancel();
  const spec = { kind: 'network.apply', title: "Change the hosts' networks", user, cancel };
  return tasks.follow('', spec, async (task) => {
    const { state, hosts, problem, current } = await hostNetworks.status();
    if (state === 'failed')
      throw new HoldfastError('conflict', `The change has failed: ${problem}`);
    if (state === 'cancelled') throw new HoldfastError('stopped', 'The change was cancelled');
    const turn = hosts.findIndex(({ name }) => name === current);
    const step = hosts[turn]?.step;
    if (step === undefined) return { hosts: hosts.map(({ name }) => name) };
    task.progress(`${current}: ${changeStepTexts[step]}`, (100 * turn) / hosts.length);
    return null;
  });
}

/** Follows the moves of replicas that have begun. */
export function diskBalanceTask(
  { tasks, diskBalancing }: Manager,
  user: User,
  plan: DiskBalanceStatus,
): StartedTask<object> {
  const show = countdown(plan.moves.length);
  let isCancelled = false;
  const cancel = async (): Promise<void> => {
    await diskBalancing.cancel();
    isCancelled = true;
  };
  const spec = { kind: 'cluster.balance-disks', title: 'Rebalance the disks', user, cancel };
  return tasks.follow('', spec, async (task) => {
    const { moves, isRunning, error } = await diskBalancing.status();
    const [move] = moves;
    if (isRunning && move !== undefined) {
      show(task, moves.length, `Moving a replica of ${move.disk} to ${move.to}`);
      return null;
    }
    if (isCancelled) throw new HoldfastError('stopped', 'The rebalancing was cancelled');
    if (plan.isRunning && error !== null) throw new HoldfastError('conflict', error);
    return { moves: plan.isRunning ? plan.moves.length : 0 };
  });
}

export function removeHostTask(
  manager: Manager,
  user: User,
  host: string,
  options: { readonly force: boolean },
): StartedTask<void> {
  const finalStep = 'the other hosts are being told';
  return manager.tasks.start(
    { kind: 'host.remove', title: `Remove host ${host}`, user, finalStep },
    () => manager.removeHost(host, options),
  );
}

/** A forced switch takes no turn either, because whoever has stolen the old key could hold that up. */
export async function caSwitchTask<Result>(
  { tasks, rivals }: Manager,
  isForced: boolean,
  work: () => Promise<Result>,
): Promise<Result> {
  const finalStep = 'the hosts are being told';
  const spec = { kind: caRotationKind, title: 'Switch the hosts to the new CA', finalStep };
  const start = () => tasks.start(spec, work, () => null);
  const refusal = (reasons: readonly string[]): HoldfastError =>
    new HoldfastError('conflict', `The CA cannot be switched while ${reasons.join(', and ')}`, {
      hint: advise`Wait for its end, or give ${option('force', '--force')}.`,
    });
  return (isForced ? start() : await rivals.begin({ kind: 'caRotation' }, refusal, start)).done;
}

export function hostShutdownTask(
  { tasks, shutdown }: Manager,
  user: User,
  request: ShutdownRequest,
): StartedTask<HostShutdownReply> {
  const show = countdown(0);
  const title = `Prepare ${tasks.host} for its shutdown`;
  return tasks.start(
    { kind: 'host.shutdown', title, user, cancel: () => shutdown.cancelHost() },
    (task) =>
      tasks.during(shutdown.host(request), () => {
        const { phase, vms } = shutdown.hostStatus();
        const text = `${counted(vms.length, 'VM')} left`;
        show(task, vms.length, phase === 'waiting' ? 'Other hosts still need this one' : text);
      }),
    ({ migrated, stopped }) => ({ migrated: migrated.length, stopped: stopped.length }),
  );
}

export function clusterShutdownTask(
  { tasks, shutdown }: Manager,
  user: User,
  request: ShutdownRequest,
): StartedTask<ClusterShutdownReply> {
  const show = countdown(0);
  const cancel = () => shutdown.cancelCluster();
  return tasks.start(
    { kind: 'cluster.shutdown', title: 'Shut down all guests', user, cancel },
    (task) =>
      tasks.during(shutdown.cluster(request), () => {
        const { vms, installing } = shutdown.clusterStatus();
        const update = installing ? `; an update is installing on ${installing.join(', ')}` : '';
        show(task, vms.length, `${counted(vms.length, 'guest')} left${update}`);
      }),
    ({ vms, unconfirmed, installing }) => ({
      stillRunning: vms.length,
      unconfirmed,
      ...(installing && { installing }),
    }),
  );
}
