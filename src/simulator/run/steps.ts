// Applies steps to the simulated world. Each step of a scenario, and each fault of a plan, is one call of `apply`.

import { type CephStep, isCephStep } from '../../scenario/ceph/step-kinds.ts';
import {
  isOperation,
  type OperationStep,
  type RequestKind,
} from '../../scenario/operations/step-kinds.ts';
import type { ScenarioVm, StepKind } from '../../scenario/scenario.ts';
import { preparedText, stepText } from '../../scenario/step-text.ts';
import type { VirtualGuest } from '../world/guest/guest.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';
import { applyToCeph } from './ceph-steps.ts';
import { applyOperation } from './operations.ts';
import { ask, type Request } from './requests.ts';
import { requestOf } from './set-up.ts';

/** Applies the step and writes it to the trace, with any error that its user gets. `vms`: the VMs of the scenario. */
export function apply(world: World, step: StepKind, vms: readonly ScenarioVm[]): Request {
  world.tell(stepText(step));
  world.stepApplied(step);
  if (isOperation(step)) return applyOperation(world, step);
  if (isCephStep(step)) {
    applyToCeph(world.ceph, step);
    return null;
  }
  switch (step.kind) {
    case 'powerOff':
    case 'powerOn':
    case 'removeVm':
    case 'createVm':
    case 'setPolicy':
    case 'serveDisk':
      return asUser(world, step, vms);
    case 'removeHost':
      return ask(world, 'the administrator', step.via, async (manager) => {
        await manager.removeHost(step.host);
        return `${step.host} is removed`;
      });
    case 'prepareRestart':
      return ask(world, 'the administrator', step.host, async (manager) =>
        preparedText((await manager.prepareRestart(step.forMs)).vms),
      );
    default:
      inject(world, step);
      return null;
  }
}

type Fault = Exclude<StepKind, OperationStep | CephStep | { readonly kind: RequestKind }>;

function inject(world: World, step: Fault): void {
  switch (step.kind) {
    case 'partition':
      return world.partition(step.network, step.groups);
    case 'block':
      return world.block(step.network, step.from, step.to);
    case 'isolate':
      return world.isolate(step.network, step.host);
    case 'dropLargeFrames':
      return world.dropLargeFrames(step.network, step.host);
    case 'heal':
      return world.heal(step.network);
    case 'killGuest':
      return eachGuest(world, step.vm, (guest) => guest.exit(false, 'killed by the scenario'));
    case 'hangGuest':
      return eachGuest(world, step.vm, (guest) => {
        guest.isHung = true;
      });
    default:
      return toMachine(world, world.machine(step.host), step);
  }
}

type MachineStep = Extract<Fault, { readonly host: string }>;

function toMachine(world: World, machine: Machine, step: MachineStep): void {
  const device = 'device' in step ? machine.device(step.device) : null;
  const disk = device?.disk ?? machine.disk;
  switch (step.kind) {
    case 'crash':
      return machine.cutPower();
    case 'boot':
      return machine.powerOn();
    case 'stopDaemon':
      return machine.killDaemon();
    case 'startDaemon':
      return machine.startDaemon();
    case 'restartDaemon':
      return machine.restartDaemon();
    case 'freeze':
      if (step.thread !== undefined) return machine.stickThread(step.thread, step.forMs);
      machine.freezeDaemon();
      world.time.after(step.forMs, () => {
        if (machine.isFrozen) world.tell(`the daemon of ${machine.name} resumes`);
        machine.thawDaemon();
      });
      return;
    case 'freezeHost':
      return machine.freezeFor(step.forMs);
    case 'failDisk':
      disk.isFailed = true;
      return;
    case 'repairDisk':
      return device === null ? machine.replaceDisk() : device.install();
    case 'slowDisk':
      disk.slowerByMs = step.byMs;
      return;
    case 'flakyDisk':
      disk.errorChance = step.errorShare;
      return;
    case 'corruptDisk':
      for (const { file, offset } of disk.corrupt(step.blocks)) {
        world.tell(`${machine.name}: bits flip in ${file} at ${offset}`);
      }
      return;
    case 'fillDisk':
      disk.isFull = true;
      return;
    case 'freeDisk':
      disk.isFull = false;
      return;
    case 'imageDisk':
      return disk.takeImage();
    case 'restoreDisk': {
      const from = world.machine(step.of);
      const isDone =
        step.device === undefined
          ? machine.restoreDisk(from)
          : disk.restore(from.device(step.device).disk);
      if (!isDone) world.tell('there is no image');
      return;
    }
    case 'pullDisk':
      return disk.pull();
    case 'plugDisk':
      disk.isPulled = false;
      return;
    default:
      throw new Error(`${step.kind} is not for one machine`);
  }
}

function eachGuest(world: World, vm: string, action: (guest: VirtualGuest) => void): void {
  const guests = world.machines.flatMap((machine) => machine.guest(vm) ?? []);
  for (const guest of guests) if (guest.state !== 'exited') action(guest);
}

type UserStep = Extract<
  Exclude<StepKind, OperationStep>,
  { readonly vm: string; readonly via: string | null }
>;

function asUser(world: World, step: UserStep, vms: readonly ScenarioVm[]): Request {
  const { vm } = step;
  return ask(world, `the user of ${vm}`, step.via, async (manager, machine) => {
    switch (step.kind) {
      case 'setPolicy': {
        const { problems } = await manager.setDiskPolicy(vm, step.disk, step.policy);
        return problems.length === 0 ? 'it complies' : problems.join('; ');
      }
      case 'serveDisk':
        await machine.useDisk(vm, step.disk, step.forMs);
        return `${step.disk} is served`;
      case 'removeVm':
        await manager.removeVm(vm);
        return 'it is removed';
      case 'createVm':
        return (await manager.createVm(requestOf(vms.find((one) => one.name === vm) as ScenarioVm)))
          .power;
      case 'powerOff':
        return (await manager.stopVm(vm, { force: false })).power;
      case 'powerOn':
        return (await manager.startVm(vm, {})).power;
    }
  });
}
