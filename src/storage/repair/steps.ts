// Runs one step of a repair plan, and reports it. Each step ends in a single change of the object's record.

import { asHoldfastError } from '../../model/errors.ts';
import { recordName } from '../../model/names.ts';
import type { Component, DiskRecord, NamespaceRecord, Voter } from '../../model/record.ts';
import { storedName } from '../../model/storage/kept-spares.ts';
import { moveReasons } from '../../model/storage/move-reasons.ts';
import type { Environment } from '../../peer/environment.ts';
import type { LayoutChange } from './layout-change.ts';
import type { LayoutAction, LayoutPlanner } from './layout-plan.ts';
import type { RepairStep } from './plan.ts';
import type { PolicyChange } from './policy-change.ts';
import {
  atHome,
  type ClusterView,
  hostsOf,
  type RepairableRecord,
  targetVoters,
  voterTarget,
} from './targets.ts';
import { type VoterChange, withReplaced } from './voter-change.ts';

export interface StepContext extends ClusterView, Pick<Environment, 'log' | 'emit'> {
  readonly planner: LayoutPlanner;
  readonly layoutChange: LayoutChange;
  readonly policyChange: PolicyChange;
  readonly voterChange: VoterChange;
}

export function runStep(
  context: StepContext,
  record: RepairableRecord,
  vm: NamespaceRecord,
  step: RepairStep,
): Promise<void> {
  switch (step.kind) {
    case 'followDisks':
      return context.policyChange.follow(vm);
    case 'changeLayout':
      return changeLayout(context, step.disk, vm, step.action).catch((error: unknown) => {
        context.relocations.noteFailure(step.disk, asHoldfastError(error));
        throw error;
      });
    case 'rebuild':
      return rebuild(context, step.disk, vm, step.lost);
    case 'replaceVoter':
      return replaceVoter(context, atHome(record), vm, step.leaving);
    case 'changeVoters':
      return changeVoters(context, atHome(record), vm);
    case 'finishVoterChange':
      return finishVoterChange(context, record, vm);
  }
}

/** The object's name for users: `web` or `web/disk0`. */
export function objectName(record: RepairableRecord, vm: NamespaceRecord): string {
  const owner = recordName(vm.name);
  return record.kind === 'disk' ? `${owner}/${storedName(vm, record)}` : owner;
}

async function changeLayout(
  context: StepContext,
  record: DiskRecord,
  vm: NamespaceRecord,
  action: LayoutAction,
): Promise<void> {
  const { planner, layoutChange, emit } = context;
  if (action.kind !== 'copy') return layoutChange.remove(record, action);
  const copy = await planner.place(record, action.what);
  if (copy === null || !(await layoutChange.begin(copy)) || copy.by === 'layout') return;
  const name = objectName(record, vm);
  if (action.what === 'twin') {
    const text = `Copying ${name} to a second device of ${copy.to.host}, because no other host can take a replica`;
    return emit('storage.rebuild', text, vm);
  }
  if (copy.move === undefined) return;
  const { why, from } = copy.move;
  const moving = `Moving ${copy.by === 'stripe' ? 'a stripe' : 'a replica'} of ${name}`;
  const to = copy.to.host === from ? 'another device' : copy.to.host;
  if (why === 'slow-device')
    return emit('storage.evacuating', `${moving} from a slow device of ${from} to ${to}`, vm);
  const route = why === 'sites' ? `to ${to}` : `from ${from} to ${to}`;
  emit('storage.moving', `${moving} ${route}, ${moveReasons[why]}`, vm);
}

async function rebuild(
  context: StepContext,
  record: DiskRecord,
  vm: NamespaceRecord,
  lost: Component,
): Promise<void> {
  const fault = context.failingReplicas.isDamaged(lost.id)
    ? 'has a damaged one'
    : 'cannot store it';
  const copy = await context.planner.placeRebuild(record, lost);
  if (copy?.by !== 'replacement' || !(await context.layoutChange.begin(copy))) return;
  const target = copy.to;
  const from = target.host === lost.host ? `a device of ${lost.host}` : lost.host;
  const to =
    target.host === lost.host && target.store !== lost.store ? 'another device' : target.host;
  const why = context.absence.isGone(lost.host, lost.store) ? 'is gone' : fault;
  context.emit(
    'storage.rebuild',
    `Rebuilding a replica of ${objectName(record, vm)} on ${to}: ${from} ${why}`,
    vm,
  );
}

async function replaceVoter(
  context: StepContext,
  record: RepairableRecord,
  vm: NamespaceRecord,
  leaving: Voter,
): Promise<void> {
  const { host, store } = voterTarget(context, record, vm, leaving);
  await context.voterChange.changeHome(record, withReplaced(record, leaving, { host, store }));
  const by = host === leaving.host ? 'its new store' : host;
  context.emit(
    'storage.voterReplaced',
    `Voter ${leaving.host} of ${objectName(record, vm)} is gone and is replaced by ${by}`,
    vm,
  );
}

async function changeVoters(
  context: StepContext,
  record: RepairableRecord,
  vm: NamespaceRecord,
): Promise<void> {
  const voters = targetVoters(context, record, vm);
  await context.voterChange.changeHome(record, voters);
  const hosts = hostsOf(voters).join(', ');
  const isExcluded = record.voters.some(({ host }) => context.exclusions.now.hosts.has(host));
  const why = context.relocations.hasLeavingVoter(record)
    ? moveReasons[isExcluded ? 'encryption' : 'maintenance']
    : 'as its policy requires';
  context.log.info(`changing the voters of ${objectName(record, vm)} to ${hosts}, ${why}`);
}

async function finishVoterChange(
  { voterChange, log }: StepContext,
  record: RepairableRecord,
  vm: NamespaceRecord,
): Promise<void> {
  if (await voterChange.end(record)) log.info(`${objectName(record, vm)} has new voters`);
}
