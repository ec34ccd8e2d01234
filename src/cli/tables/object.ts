// Storage objects as text: a table of their health, and the layout of one as a tree.

import { limitsText } from '../../model/disk-limits.ts';
import { replicaCount } from '../../model/policy.ts';
import { roundSize } from '../../model/quantities.ts';
import { isWholeReplica } from '../../model/storage/whole-replica.ts';
import { placesText } from '../../model/text/unreadable-text.ts';
import type { ObjectReply } from '../../schema/storage/storage.ts';
import { sizeCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { pairs, tableOf } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';
import { failures } from './policy.ts';

const maxRanges = 8;

export function objectTable(io: Io, objects: readonly ObjectReply[], problems: boolean): string {
  if (objects.length === 0) {
    return problems ? 'All objects comply with their policies.\n' : 'There are no objects.\n';
  }
  return tableOf(io, objects, (object) => ({
    OBJECT: `${object.vmName}/${object.label}`,
    SIZE: sizeCell(object.kind === 'namespace' ? null : object.sizeBytes),
    TOLERATES: failures(object.policy),
    REPLICAS: replicas(object),
    VOTERS: `${object.votes.filter((vote) => vote.state === 'reachable').length} of ${object.votes.length}`,
    STATE: stateText(io, object),
    PROBLEM: object.problems.join('; '),
  }));
}

export function objectText(io: Io, object: ObjectReply): string {
  const { policy, votes, accessible, problems } = object;
  const stripes = new Set(object.components.map(({ stripe }) => stripe)).size;
  const overview = pairs(io, [
    ['Object', `${object.vmName}/${object.label}`],
    ['Id', object.object],
    ['Kind', object.kind],
    ['Size', object.kind === 'disk' ? roundSize(object.sizeBytes) : null],
    [
      'Policy',
      `tolerates ${failures(object.policy)}, ${policy.replicas === undefined ? '' : `${policy.replicas} replicas, `}${counted(policy.stripes, 'stripe')}, ${policy.thick === true ? 'thick' : 'thin'}${policy.deviceClass === undefined ? '' : `, on ${policy.deviceClass} devices`}`,
    ],
    ['Policy limits', limitsText(policy.limits) || null],
    [
      'Stripes',
      stripes > policy.stripes && object.problems.length === 0 ? `${stripes}, for its size` : null,
    ],
    ['Accessible', accessible.accessible ? 'yes' : io.style('red', `no: ${accessible.text}`)],
    ['In sync', object.inSync.join(' ') || '-'],
    ['Resync', object.resync && resyncText(object.resync)],
    ['Unreadable', object.unreadableBytes > 0 ? unreadableText(object) : null],
    ['Votes return to', object.homeVoters?.join(' ') ?? null],
    ['Accepting from', object.acceptingFrom ?? null],
    ['Compliant', problems.length === 0 ? 'yes' : io.style('yellow', `no: ${problems.join('; ')}`)],
  ]);
  const mirrors = mirrorBranches(io, object.components);
  const next: Branch = {
    text: 'target layout, being filled',
    branches: mirrorBranches(io, object.next),
  };
  const needed = [object.voters, object.nextVoters]
    .filter(({ length }) => length > 0)
    .map(({ length }) => `${Math.floor(length / 2) + 1} of ${length} needed`);
  const voters: Branch = {
    text: `voters, ${needed.join(', changing to ')}`,
    branches: votes.map((vote) => ({
      text: `${vote.host} (${vote.role}): ${colored(io, vote.state)}`,
    })),
  };
  const root: Branch = {
    text: `${object.vmName}/${object.label}`,
    branches: [
      ...mirrors,
      ...(object.next.length === 0 ? [] : [next]),
      ...partialBranch(io, object),
      ...retiredBranch(object),
      voters,
    ],
  };
  return `${overview}\n${treeText(root)}`;
}

function partialBranch(io: Io, { partials }: ObjectReply): Branch[] {
  if (partials === undefined) return [];
  const branches = partials.map((one) => ({
    text: `${one.component} on ${one.host}${deviceText(one)}, for ${one.baseHost}: ${colored(io, one.state)}`,
  }));
  return [{ text: 'partial replicas', branches }];
}

function retiredBranch({ retired }: ObjectReply): Branch[] {
  if (retired === undefined) return [];
  const branches = retired.map((one) => ({
    text: `${one.component} on ${one.host}${deviceText(one)}: ${one.partial ? 'partial, ' : ''}${one.reachable ? 'kept' : 'absent'}`,
  }));
  return [{ text: 'retired replicas', branches }];
}

function mirrorBranches(io: Io, components: readonly Part[]): Branch[] {
  return mirrorsOf(components).map(
    ([mirror, parts]): Branch => ({
      text: `mirror ${mirror}`,
      branches: [...Map.groupBy(parts, ({ stripe }) => stripe)].map(([stripe, same]) => ({
        text: `stripe ${stripe}`,
        branches: same.map((part) => ({
          text: `${part.component} on ${part.host}${deviceText(part)}: ${colored(io, part.state)}`,
        })),
      })),
    }),
  );
}

function unreadableText({ unreadableRanges: ranges, unreadableInGuest }: ObjectReply): string {
  if (unreadableInGuest !== undefined) return placesText(unreadableInGuest, maxRanges);
  const listed = ranges.slice(0, maxRanges).map((one) => `${one.length} bytes at ${one.offset}`);
  if (ranges.length > maxRanges) listed.push(`${ranges.length - maxRanges} more with --json`);
  return listed.join(', ');
}

function resyncText(resync: NonNullable<ObjectReply['resync']>): string {
  const { bytesDone, bytesLeft, bytesPerSecond, secondsLeft } = resync;
  if (resync.isEstimating === true) return `${roundSize(bytesDone)} copied, estimating the rest`;
  const left = `${roundSize(bytesLeft)} of ${roundSize(bytesDone + bytesLeft)} left`;
  if (secondsLeft === null) return left;
  const time = secondsLeft < 120 ? `${secondsLeft} s` : `${Math.ceil(secondsLeft / 60)} min`;
  return `${left}, ${roundSize(bytesPerSecond)}/s, about ${time}`;
}

interface Branch {
  readonly text: string;
  readonly branches?: readonly Branch[];
}

function treeText({ text, branches = [] }: Branch, indent = ''): string {
  const below = branches.map((one, index) => {
    const isLast = index === branches.length - 1;
    const rest = treeText(one, `${indent}${isLast ? '   ' : '│  '}`);
    return `${indent}${isLast ? '└─ ' : '├─ '}${rest}`;
  });
  return `${text}\n${below.join('')}`;
}

type Part = ObjectReply['components'][number];

function mirrorsOf(components: readonly Part[]): [number, Part[]][] {
  return [...Map.groupBy(components, ({ mirror }) => mirror)];
}

export function replicas(
  object: Pick<ObjectReply, 'kind' | 'components' | 'policy' | 'partials'>,
): string {
  if (object.kind === 'namespace') return '-';
  const whole = mirrorsOf(object.components).filter(([, parts]) => isWholeReplica(parts));
  const hasPartial = object.partials?.some(({ state }) => state === 'active') === true;
  return `${whole.length} of ${replicaCount(object.policy)}${hasPartial ? ' + partial' : ''}`;
}

function stateText(io: Io, { accessible, problems, unreadableBytes }: ObjectReply): string {
  if (!accessible.accessible) return io.style('red', 'inaccessible');
  if (unreadableBytes > 0) return io.style('red', 'damaged');
  return problems.length === 0 ? 'ok' : io.style('yellow', 'degraded');
}

/** Names the device only if the host has several. */
function deviceText({ device }: Pick<Part, 'device'>): string {
  return device === null ? '' : `, device ${device}`;
}

function colored(io: Io, state: string): string {
  if (state === 'active' || state === 'reachable') return io.style('green', state);
  return io.style(state === 'degraded' ? 'red' : 'yellow', state);
}
