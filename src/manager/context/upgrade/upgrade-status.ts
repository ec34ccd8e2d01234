// Describes an upgrade to the operator: where it stands, which hosts hold it up, and what to do next.

import { HoldfastError } from '../../../model/errors.ts';
import { action, commandOf } from '../../../model/facts/action.ts';
import type { Build, Levels } from '../../../model/feature-level.ts';
import type { HostId } from '../../../model/ids.ts';
import type { UpgradeHost, UpgradeReply } from '../../../schema/cluster/upgrade.ts';
import type { LevelReport } from './level-report.ts';

/** What is known of one member. */
export interface MemberView {
  readonly name: HostId;
  readonly reachable: boolean;
  readonly report: LevelReport | null;
}

type Obstacle = 'unreachable' | 'old' | 'unsaved';

const finish = action('POST /v1/cluster/upgrade/finish');

export function upgradeStatus(
  levels: Levels,
  build: Build,
  members: readonly MemberView[],
): UpgradeReply {
  const target = build.supportedLevel;
  const isComplete = levels.level >= target;
  const hosts = members.map((member) => ({
    name: member.name,
    reachable: member.reachable,
    version: member.report?.version ?? null,
    supportedLevel: member.report?.supportedLevel ?? null,
    level: member.report?.current.level ?? null,
    blocker: isComplete ? null : blockerOf(member, target),
  }));
  const common = { level: levels.level, supportedLevel: target, hosts };
  if (isComplete) return { state: 'complete', ...common, nextStep: null };
  const state = pendingState(levels, target, hosts);
  return { state, ...common, nextStep: nextStep(levels, build, members) };
}

function pendingState(
  { floor }: Levels,
  target: number,
  hosts: readonly UpgradeHost[],
): UpgradeReply['state'] {
  if (floor >= target) return 'finishing';
  return hosts.some(({ blocker }) => blocker !== null) ? 'waiting' : 'ready';
}

function obstacleOf({ reachable, report }: MemberView, target: number): Obstacle | null {
  if (!reachable || report === null) return 'unreachable';
  if (report.supportedLevel < target) return 'old';
  return report.problem !== null && report.saved.floor < target ? 'unsaved' : null;
}

function blockerOf(member: MemberView, target: number): string | null {
  switch (obstacleOf(member, target)) {
    case 'unreachable':
      return 'does not answer';
    case 'old':
      return `runs ${member.report?.version}`;
    case 'unsaved':
      return `cannot record the upgrade: ${member.report?.problem}`;
    case null:
      return null;
  }
}

function nextStep(levels: Levels, build: Build, members: readonly MemberView[]): string {
  const target = build.supportedLevel;
  const hasBegun = levels.floor >= target;
  // Once the floor is raised, a host with an older build is refused and looks like a dead one.
  const how = hasBegun ? ` with ${build.version}` : '';
  const steps: [Obstacle, (names: string) => string][] = [
    ['old', (names) => `Upgrade ${names} to ${build.version}.`],
    [
      'unreachable',
      (names) =>
        `Bring ${names} back${how}, or remove a dead host with \`holdfast host remove\`. A host of a release before 0.8.0 looks dead too, and needs \`holdfast host upgrade-data\`.`,
    ],
    ['unsaved', (names) => `Repair or replace the storage of ${names}.`],
  ];
  const texts = steps.flatMap(([obstacle, text]) => {
    const affected = members.filter((member) => obstacleOf(member, target) === obstacle);
    return affected.length === 0 ? [] : [text(affected.map(({ name }) => name).join(', '))];
  });
  if (hasBegun) return [...texts, 'The upgrade has begun and completes by itself.'].join(' ');
  return [...texts, `${texts.length === 0 ? 'Run' : 'Then run'} \`${commandOf(finish)}\`.`].join(
    ' ',
  );
}

/** The error of a `finish` that cannot raise the level. */
export function notFinished({ state, hosts, nextStep: hint }: UpgradeReply): HoldfastError {
  const blockers = hosts.flatMap(({ name, blocker }) =>
    blocker === null ? [] : [`${name} ${blocker}`],
  );
  const why = blockers.length > 0 ? blockers.join('; ') : 'not every host has recorded it yet';
  const what = state === 'finishing' ? 'is not finished yet' : 'cannot be finished';
  const advice = hint === null ? {} : { hint, actions: [finish] };
  return new HoldfastError('conflict', `The upgrade ${what}: ${why}`, advice);
}

/** The error for a feature above the cluster's level. */
export function upgradeRequired(
  wanted: { readonly level: number; readonly feature: string },
  levels: Levels,
  build: Build,
  members: readonly MemberView[],
): HoldfastError {
  const behind = members.filter(({ report }) => (report?.supportedLevel ?? 0) < wanted.level);
  const versions = behind.map(({ name, report }) => `${name} (${report?.version ?? 'no answer'})`);
  const hosts =
    behind.length > 0
      ? `Hosts still to upgrade: ${versions.join(', ')}`
      : 'Every host is upgraded, but the upgrade is not finished';
  return new HoldfastError(
    'upgrade-required',
    `${wanted.feature} needs feature level ${wanted.level}, and the cluster is at level ${levels.level}. ${hosts}`,
    { hint: nextStep(levels, build, members), actions: [finish] },
  );
}
