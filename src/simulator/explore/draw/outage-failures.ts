// Draws one failure of a plan with outages, with the steps that begin and end it.

import type { ScenarioHost, StepKind } from '../../../scenario/scenario.ts';
import type { SeededRandom } from '../../world/random.ts';
import { cutsBetween, hasRooms, type Layout } from '../outages/layouts.ts';
import type { Act } from './choices.ts';

export interface Failure {
  /** The hosts that users cannot ask while it lasts. */
  readonly away: readonly string[];
  /** The host or hosts that no other failure may hit meanwhile. */
  readonly hit: readonly string[];
  readonly begin: readonly Act[];
  readonly end: readonly StepKind[];
  /** The links that it cuts. */
  readonly cuts?: readonly StepKind[];
  /** What is left after its end: a host that has booted is still in maintenance. */
  readonly remainder?: Failure;
}

const otherKinds = [
  'link',
  'interlink',
  'maintenance',
  'pulledDrive',
  'deadDrive',
  'lostVotes',
] as const;
export type FailureKind = 'power' | (typeof otherKinds)[number];
/** The time in which guests leave a host in maintenance, and in which it then shuts down. */
const drainMs = 3000;

const atOnce = (steps: readonly StepKind[]): Act[] => steps.map((step) => [0, step]);

/** A seed omits most kinds, so that one kind can follow another in the same way twice. */
export function drawFailureKinds(random: SeededRandom): FailureKind[] {
  const others = otherKinds.filter((kind) => random.chance(kind === 'maintenance' ? 0.45 : 0.25));
  return ['power', 'power', ...others];
}

/** Null: all hosts have failed already. */
export function drawFailure(
  random: SeededRandom,
  layout: Layout,
  hosts: readonly ScenarioHost[],
  kinds: readonly FailureKind[],
  standing: readonly Failure[],
): Failure | null {
  const taken = standing.flatMap(({ hit }) => hit);
  const free = hosts.filter(({ name }) => !taken.includes(name));
  if (free.length === 0) return null;
  const withReplica = free.filter(({ name }) => layout.sides.some(([first]) => first === name));
  const isFirst = standing.length === 0;
  const target = random.pick([...free, ...withReplica, ...(isFirst ? withReplica : [])]);
  const isRoom = hasRooms(layout) && random.chance(0.5);
  const group = isRoom ? free.filter(({ site }) => site === target.site) : [target];
  const names = group.map(({ name }) => name);
  const kind = random.pick(kinds);
  if (kind === 'link') {
    const others = hosts.map(({ name }) => name).filter((name) => !names.includes(name));
    return cut(names, cutsBetween(names, others));
  }
  if (kind === 'interlink' && layout.isStretched) return cut([], cutsBetween(...layout.sides));
  const ofOneHost = target.kind === 'full' ? ofHost(random, kind, target) : null;
  return (
    ofOneHost ?? {
      away: names,
      hit: names,
      begin: atOnce(names.map((host) => ({ kind: 'crash', host }))),
      end: names.map((host) => ({ kind: 'boot', host })),
    }
  );
}

function cut(away: readonly string[], cuts: readonly StepKind[]): Failure {
  return { away, hit: away, begin: atOnce(cuts), end: [{ kind: 'heal', network: 'both' }], cuts };
}

/** Null: the kind does not fit the host. */
function ofHost(
  random: SeededRandom,
  kind: FailureKind,
  { name: host, devices }: ScenarioHost,
): Failure | null {
  const hit = [host];
  const drive = { host, ...(devices && { device: 'd1' }) };
  const lasting = (begin: StepKind, end: StepKind): Failure => ({
    away: 'device' in begin ? [] : hit,
    hit,
    begin: [[0, begin]],
    end: [end],
  });
  switch (kind) {
    case 'maintenance':
      return maintenanceOf(host);
    case 'pulledDrive':
      if (devices === undefined) return null;
      return lasting(
        { kind: 'pullDisk', host, device: 'd1' },
        { kind: 'plugDisk', host, device: 'd1' },
      );
    case 'deadDrive':
      return lasting({ kind: 'failDisk', ...drive }, { kind: 'repairDisk', ...drive });
    case 'lostVotes':
      // Replicas beside a lost journal would have to be adopted, which no run does.
      if (devices === undefined || random.chance(0.5))
        return lasting({ kind: 'failDisk', host }, { kind: 'repairDisk', host });
      return lasting(
        { kind: 'damageVotes', host, file: 'journal', how: 'deleted', of: host },
        { kind: 'startDaemon', host },
      );
    default:
      return null;
  }
}

function maintenanceOf(host: string): Failure {
  const turn = (on: boolean): StepKind => ({
    kind: 'maintenance',
    host,
    on,
    via: on ? host : null,
  });
  return {
    away: [host],
    hit: [host],
    begin: [
      [0, turn(true)],
      [drainMs, { kind: 'shutdown', host }],
    ],
    end: [{ kind: 'boot', host }],
    remainder: { away: [], hit: [], begin: [], end: [turn(false)] },
  };
}

/** The step `heal` ends all cuts, so those of the `others` are made again. */
export function endOf({ end, cuts }: Failure, others: readonly Failure[]): Act[] {
  return atOnce([...end, ...(cuts ? others.flatMap((other) => other.cuts ?? []) : [])]);
}
