// Finds out why VMs of the simulated cluster do not run, and what cures that. It asks `vm why`, carries out its advice
// there, and keeps the commands after which the VM runs. So the cures of one fault do not compete for the same memory.

import type { Manager } from '../../manager/api.ts';
import { byHand, run } from '../../model/facts/advice.ts';
import type { Remedy, Weakness } from '../../model/ha/rehearsal.ts';
import type { HostId } from '../../model/ids.ts';
import { requiredDevices } from '../../model/passthrough/counts.ts';
import { fenceRemedies } from '../../model/storage/path-writers.ts';
import { restartPriorities } from '../../model/vm/vm.ts';
import type { ModelVm } from '../../schema/cluster/model.ts';
import type { Advice } from '../../schema/monitoring/why.ts';
import { advanceUntil, type Script } from '../run/script.ts';
import type { Fault } from './case.ts';
import { ClusterCopy } from './cluster-copy.ts';
import { secondFailureWeakness, storageWeakness } from './storage-remedies.ts';

const maxCommands = 4;
const startWithinMs = 5000;

/** The changes of a VM that also help before a fault, the least harmful first. */
const changes = [
  'separateRequired',
  'separateBy',
  'affinity',
  'together',
  'separate',
  'cpus',
  'memoryBytes',
];

/** The VMs that the advice stops. No single request stops several, so that advice has only their subjects. */
function stoppedBy({ action, subjects = [] }: Advice): string[] {
  if (action === undefined) return subjects.map(({ name }) => name);
  return action.route === 'POST /v1/vms/:vm/stop' ? [action.params['vm'] ?? ''] : [];
}

/** How to follow the advice, and its place among the least harmful. Null if it does not help before a fault. */
function stepFor(advice: Advice): { order: number; act(on: Manager): Promise<unknown> } | null {
  const { route, params: { vm = '', host = '' } = {}, body = {} } = advice.action ?? {};
  if (route === 'POST /v1/ha/arm') return { order: -2, act: ({ ha }) => ha.arm() };
  if (route === 'PUT /v1/hosts/:host/maintenance')
    return { order: -1, act: ({ maintenance }) => maintenance.set(host, { on: false }) };
  const order = changes.findIndex((key) => key in body);
  if (order >= 0) return { order, act: (on) => on.changeVm(vm, body) };
  const names = stoppedBy(advice);
  const act = (on: Manager) => Promise.all(names.map((name) => on.stopVm(name, { force: true })));
  return names.length === 0 ? null : { order: changes.length, act };
}

/** Of VMs that `fault` has stopped in `copy`. The cures are tried on another copy, where those for storage have worked. */
export function* weaknesses(
  copy: ClusterCopy,
  vms: readonly ModelVm[],
  fault: Fault,
): Script<Map<ModelVm, Weakness>> {
  const found = new Map<ModelVm, Weakness>();
  const evident = new Map(vms.map((vm) => [vm, evidentWeakness(copy, vm)]));
  const remedied = vms.filter((vm) =>
    evident.get(vm)?.cures.some(({ command }) => command !== null),
  );
  let tried = new Map<string, Weakness>();
  if (remedied.length > 0 || vms.some((vm) => evident.get(vm) === null)) {
    const models = copy.model.vms.map((vm) =>
      remedied.includes(vm) ? withSurvivingStorage(copy, vm) : vm,
    );
    const trial = new ClusterCopy({ ...copy.model, vms: models }, copy.engine, copy.isForPair);
    yield* trial.setUp();
    yield* trial.inflict({ ...fault, forMs: 0 });
    tried = yield* diagnose(trial);
  }
  // A VM whose storage survives may take the memory of one that would have run.
  const stuck = new Set(copy.stuck().map(({ name }) => name));
  const forDisplaced = [...tried].flatMap(([name, { cures }]) =>
    stuck.has(name)
      ? []
      : cures.map((it) => ({ ...it, text: `Then ${name} would be down. ${it.text}` })),
  );
  for (const vm of vms) {
    const weakness = evident.get(vm) ?? tried.get(vm.name) ?? (yield* explain(copy, vm));
    const more = remedied.includes(vm)
      ? [...(tried.get(vm.name)?.cures ?? []), ...forDisplaced.splice(0)]
      : [];
    found.set(vm, { ...weakness, cures: [...weakness.cures, ...more] });
  }
  return found;
}

/** The surviving hosts that can run VMs. Those that reach the most others come first. */
function survivors(copy: ClusterCopy): HostId[] {
  return copy.world.machines
    .filter(({ isPowered, member }) => isPowered && member.kind === 'full')
    .map(({ name }) => name)
    .sort((a, b) => copy.unreachable(a).size - copy.unreachable(b).size);
}

/** Puts the VM's objects on the surviving host that reaches the most others. */
function withSurvivingStorage(copy: ClusterCopy, vm: ModelVm): ModelVm {
  const hosts = survivors(copy).slice(0, 1);
  return {
    ...vm,
    objects: vm.objects.map((it) => ({
      ...it,
      failuresToTolerate: 0,
      replicas: hosts,
      voters: hosts,
    })),
    quorums: [{ disk: null, of: 'voters', hosts, spare: hosts.length - 1 }],
  };
}

/** The weakness that is known without asking the simulated hosts; null if there is none. */
function evidentWeakness(copy: ClusterCopy, vm: ModelVm): Weakness | null {
  const instance = copy.instances.get(vm.name);
  if (instance?.guest.state !== 'running' && managerFor(copy, vm) !== null) return null;
  const [best] = copy.isForPair ? survivors(copy) : [];
  if (best !== undefined && managerFor(copy, vm) === null)
    return secondFailureWeakness(copy.model, vm, copy.unreachable(best));
  const from = instance && copy.world.machine(instance.host).isPowered ? instance.host : null;
  return (
    storageWeakness(copy.model, vm, copy.unreachable(from)) ?? {
      cause: 'capacity',
      text: 'no host would be left to run it',
      cures: [byHand('Add a host')],
    }
  );
}

/** Changes the cluster, which is of no further use. */
function* diagnose(copy: ClusterCopy): Script<Map<string, Weakness>> {
  const vms = copy
    .stuck()
    .filter((vm) => evidentWeakness(copy, vm) === null)
    .sort((a, b) => rankOf(a) - rankOf(b));
  // Of a paused guest, `why` explains the pause, and not what keeps the VM from other hosts.
  const paused = vms.filter(({ name }) => copy.instances.get(name)?.guest.state === 'paused');
  if (paused.length > 0)
    yield* copy.run(paused.map(({ name }) => ({ kind: 'killGuest', vm: name })));
  const found = new Map<string, Weakness>();
  for (const vm of vms) found.set(vm.name, yield* explain(copy, vm));
  /** The commands so far that have not made any VM run. */
  const pending = new Map<string, Remedy[]>();
  const isDown = (vm: ModelVm) => copy.hostOf(vm) === null;
  for (const vm of vms) {
    const down = vms.filter(isDown);
    if (!down.includes(vm)) continue;
    const cures = yield* tryRemedies(copy, vm, vms);
    for (const { name } of down.filter((one) => !isDown(one))) {
      found.set(name, {
        ...(found.get(name) as Weakness),
        cures: [...(pending.get(name) ?? []), ...cures],
      });
    }
    pending.set(vm.name, cures);
  }
  return found;
}

/** That of a host that could run VMs, and reaches the objects of this one. */
function managerFor(copy: ClusterCopy, vm: ModelVm): Manager | null {
  const machine = copy.world.machines.find(
    ({ host, member, name }) => host !== null && member.kind === 'full' && copy.reaches(name, vm),
  );
  return machine?.host?.manager ?? null;
}

function rankOf({ isProtected, rules }: ModelVm): number {
  return isProtected ? restartPriorities.indexOf(rules.priority) : restartPriorities.length;
}

const protect = ({ name }: ModelVm) =>
  run('Protect it', 'PATCH /v1/vms/:vm', { vm: name, body: { protected: true } });

/** Its cures are those for a VM that no command helps. */
function* explain(copy: ClusterCopy, vm: ModelVm): Script<Weakness> {
  const lacking = vm.unsuitableHosts.map(({ host, lacks }) => `${host} has no ${lacks}`).join('; ');
  const pools = Object.keys(
    requiredDevices([vm.nextPci ? { ...vm, pci: vm.nextPci } : vm]) ?? {},
  ).join(' and ');
  const room =
    pools === ''
      ? 'Add memory or a host'
      : `Give another host the memory and a free device of pool ${pools}`;
  const provide = byHand(lacking === '' ? room : `Equip another host to run it: ${lacking}`);
  if (!vm.isProtected)
    return { cause: 'unprotected', text: 'HA is disabled for it', cures: [protect(vm), provide] };
  const why = yield* copy.answer(managerFor(copy, vm)?.why.vm(vm.name));
  const { reason: cause = 'no-master', summary = 'no host answers for it' } = why ?? {};
  if (cause === 'requirement')
    return { cause, text: 'no suitable host would be left', cures: [provide] };
  const text = why?.findings[0]?.obstacle ?? summary.replace(/\.$/, '');
  const [host] = why?.findings[0]?.hosts ?? [];
  if (cause === 'fence' && host !== undefined && vm.fencedPath)
    return { cause, text, cures: fenceRemedies(vm.name, vm.fencedPath.disk, host) };
  return { cause, text, cures: cause === 'capacity' || cause === 'rule' ? [provide] : [] };
}

/** Returns the commands that were carried out. None of them stops a VM of `spared`. */
function* tryRemedies(
  copy: ClusterCopy,
  vm: ModelVm,
  spared: readonly ModelVm[],
): Script<Remedy[]> {
  const manager = managerFor(copy, vm) as Manager;
  const done = vm.isProtected ? [] : [protect(vm)];
  const runs = () => copy.hostOf(vm) !== null;
  // A start stands for the failover of a VM that is not protected yet, and the reserve binds no failover.
  if (!vm.isProtected) yield* copy.answer(manager.capacity.admission.set({ hostFailures: 0 }));
  for (let round = 0; round < maxCommands; round += 1) {
    if (!vm.isProtected) yield* copy.answer(manager.startVm(vm.name, {}));
    if (runs()) break;
    const advice = (yield* copy.answer(manager.why.vm(vm.name)))?.findings[0]?.actions ?? [];
    const [next] = remedies(copy, vm, advice, spared);
    if (next === undefined || (yield* copy.answer(next.act(manager))) === null) break;
    done.push(next.remedy);
    yield* advanceUntil(copy.world.time, () => copy.stuck().length === 0, startWithinMs, 500);
  }
  return done;
}

/** The best first. Stopping an equally important VM, and then taking most of a guest's memory, are last resorts. */
function remedies(
  { vms }: ClusterCopy,
  vm: ModelVm,
  advice: readonly Advice[],
  spared: readonly ModelVm[],
) {
  const all = advice.flatMap((one) => {
    const step = stepFor(one);
    const victims = vms.filter(({ name }) => stoppedBy(one).includes(name));
    if (step === null || victims.some((it) => spared.includes(it))) return [];
    const { text, command, action } = one;
    const starves = Number(action?.body?.['memoryBytes'] ?? Infinity) < vm.nextSize.memoryBytes / 2;
    const harm = starves ? 2 : Number(victims.some((it) => rankOf(it) <= rankOf(vm)));
    const caveat = harm === 0 ? '' : ', unless you can add memory or a host';
    return { ...step, harm, remedy: { text: text + caveat, command, ...(action && { action }) } };
  });
  return all.sort((a, b) => a.harm - b.harm || a.order - b.order);
}
