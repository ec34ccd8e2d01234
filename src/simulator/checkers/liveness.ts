// The liveness check: what must hold again some time after all faults have ended. A system that did nothing would keep
// every invariant. It is checked from outside, at one moment, and excuses the unavoidable (a machine that is off, a
// replica lost with its device).

import type { VmDetail } from '../../manager/api.ts';
import type { HostId, ObjectId } from '../../model/ids.ts';
import type { Voting } from '../../model/record.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import type { World } from '../world/world.ts';
import type { HardRules } from './hard-rules.ts';
import { canUseCeph, parts, Reachability, type Working, working } from './reachability.ts';
import { waitingProblems } from './waiting.ts';

export interface Expected {
  readonly name: string;
  readonly shouldRun: boolean;
  /** Its guest must have written since this time. Earlier writes say nothing about a fault that came after them. */
  readonly writesSinceMs?: number;
}

export type LiveWorld = Pick<World, 'machines' | 'areLinked' | 'nowMs' | 'options'> &
  Partial<Pick<World, 'ceph'>>;

/** What the checkers have seen of a run. */
export interface Seen {
  /** When a write of this guest was last acknowledged, from time 0; null: never. */
  lastAcknowledgedMs(guest: VirtualGuest): number | null;
  /** See `Ledger.voting`. */
  voting(object: ObjectId): Voting | null;
  readonly rules?: Pick<HardRules, 'allows'>;
}

/** A guest makes no progress if none of its writes was answered for this many rounds of its workload. */
const idleRounds = 20;

/** Returns the problems as sentences; none if the cluster is healthy. Without `seen`, a guest counts as making progress
 * if its host gets its heartbeats. */
export function liveness(
  world: LiveWorld,
  expected: readonly Expected[],
  seen: Seen | null = null,
): string[] {
  const up = working(world);
  const reach = new Reachability(world, up, (object) => seen?.voting(object) ?? null);
  const down = world.machines.filter(
    (machine) => machine.isPowered && !up.some((one) => one.machine === machine),
  );
  return [
    ...down.map(({ name }) => `${name} is on, but its daemon is not running`),
    ...up.flatMap(({ machine: { name } }) => {
      const problem = reach.storeProblem(name);
      return problem === null ? [] : [`the store of ${name} has failed: ${problem}`];
    }),
    ...parts(world, 'ha', up).flatMap((part) => masterProblems(part)),
    ...expected.flatMap((one) => runProblems(world, up, one, seen)),
    ...expected.flatMap(({ name }) => viewProblems(world, up, reach, name)),
    ...waitingProblems(world, up, reach, (vm, host) => seen?.rules?.allows(vm, host) ?? true),
  ];
}

/** Each partition of the HA network must have one master, which all its hosts follow. A host that reaches no other may
 * instead report that it is isolated. */
function masterProblems(part: readonly Working[]): string[] {
  if (part.length === 1 && part.every((one) => ownState(one) === 'networkIsolated')) return [];
  const masters = part.filter((one) => ownState(one) === 'master').map((one) => one.machine.name);
  const names = part.map((one) => one.machine.name).join(', ');
  // Witnesses never become master.
  const canElect = part.some((one) => one.machine.member.kind === 'full');
  const [master] = masters;
  if (!canElect) return [];
  if (master === undefined || masters.length > 1) {
    return [`${names} have ${masters.length} masters: ${masters.join(', ')}`];
  }
  return part.flatMap(({ machine, host }) => {
    const follows = host.manager.ha.status().master;
    return follows === master ? [] : [`${machine.name} follows ${follows}; master is ${master}`];
  });
}

function ownState({ machine, host }: Working): string | null {
  return host.manager.hosts().find((one) => one.name === machine.name)?.state ?? null;
}

/** The guests of the VM that have not exited. */
export function guestsOf(world: LiveWorld, name: string): { on: HostId; guest: VirtualGuest }[] {
  return world.machines.flatMap((machine) => {
    const guest = machine.guest(name);
    return guest === null || guest.state === 'exited' ? [] : [{ on: machine.name, guest }];
  });
}

function runProblems(
  world: LiveWorld,
  up: readonly Working[],
  { name, shouldRun, writesSinceMs = 0 }: Expected,
  seen: Seen | null,
): string[] {
  const guests = guestsOf(world, name);
  const running = guests.filter(({ guest }) => guest.state === 'running');
  const where = guests.map(({ on, guest }) => `${guest.state} on ${on}`).join(', ');
  if (!shouldRun) return running.length === 0 ? [] : [`${name} should not run, and is ${where}`];
  const [only] = running;
  if (only === undefined) return [`${name} does not run${where === '' ? '' : `: it is ${where}`}`];
  if (running.length > 1) return [`${name} runs more than once: ${where}`];
  const host = up.find((one) => one.machine.name === only.on)?.host;
  const view = host === undefined ? null : viewOf(host, name);
  if (view === null) return [`${only.on} runs ${name} and does not know it`];
  if (!view.ready) return [`${name} runs on ${only.on}, which gets no heartbeats from it`];
  if (view.trouble === 'stuck') return [`${name} is stuck, says ${only.on}`];
  const isWell =
    seen === null || isWriting(world, view, seen.lastAcknowledgedMs(only.guest), writesSinceMs);
  return isWell ? [] : [`${name} runs on ${only.on}, and does not write`];
}

function isWriting(
  world: LiveWorld,
  { spec }: VmDetail,
  lastMs: number | null,
  sinceMs: number,
): boolean {
  const { intervalMs, blocks } = world.options.workload;
  if (blocks === 0 || spec.disks.length === 0) return true;
  const longestMs = idleRounds * intervalMs + world.options.timings.leaseDurationMs;
  return lastMs !== null && lastMs >= sinceMs && world.nowMs() - lastMs <= longestMs;
}

/** A running VM must be seen as whole and protected by every host that reaches the VM's host. */
function viewProblems(
  world: LiveWorld,
  up: readonly Working[],
  reach: Reachability,
  name: string,
): string[] {
  const on = guestsOf(world, name).find(({ guest }) => guest.state === 'running')?.on;
  if (on === undefined) return [];
  return up.flatMap(({ machine, host }) => {
    if (!world.areLinked('storage', machine.name, on)) return [];
    const view = viewOf(host, name);
    if (view === null) return [`${machine.name} does not know ${name}`];
    const problems = copyProblems(world, reach, machine.name, view);
    const { status } = view.protection;
    const canUse =
      canUseCeph(world, machine.name, view.spec) &&
      reach.canUse(machine.name, view.id, view.objects);
    if (view.spec.protected && canUse) {
      if (!view.accessible) problems.push(`${machine.name} considers ${name} inaccessible`);
      else if (status !== 'protected') problems.push(`${name} is ${status}, says ${machine.name}`);
    }
    return problems;
  });
}

function copyProblems(
  world: LiveWorld,
  reach: Reachability,
  from: HostId,
  view: VmDetail,
): string[] {
  return view.objects.flatMap((object) =>
    object.components.flatMap(({ component, host, state }) => {
      if (state === 'active' || !world.areLinked('storage', from, host)) return [];
      if (!reach.hasComponent(host, component)) return [];
      return [`${view.name} ${object.name}: the replica on ${host} is ${state}, says ${from}`];
    }),
  );
}

function viewOf(host: Working['host'], name: string): VmDetail | null {
  // For a moment a host may know a new VM and not yet that an old one of that name was removed.
  const [vm, ...others] = host.manager.vms().filter((one) => one.name === name);
  return vm === undefined || others.length > 0 ? null : host.manager.vm(vm.id);
}
