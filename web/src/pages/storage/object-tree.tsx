// A storage object as a tree: its replicas, their stripes and components, and its voters.

import { Archive, Box, Copy, HardDrive, Layers, type LucideIcon, Scale, Vote } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { ObjectReply } from '../../../../src/schema/storage/storage.ts';
import { path } from '../../api/client.ts';
import { badge, type Word } from '../../components/badge.tsx';
import { Progress } from '../../components/progress.tsx';
import { formatDuration, plural } from '../../format.ts';

type Component = ObjectReply['components'][number];
type State = Component['state'] | ObjectReply['votes'][number]['state'] | 'incomplete' | 'refused';

const states: Readonly<Record<State, Word>> = {
  active: ['Active', 'good'],
  reachable: ['Active', 'good'],
  resyncing: ['Resyncing', 'info'],
  incomplete: ['Incomplete', 'info'],
  refused: ['Cannot be merged', 'warning'],
  stale: ['Stale', 'warning'],
  absent: ['Absent', 'warning'],
  degraded: ['Degraded', 'danger'],
};

function Node(props: {
  icon: LucideIcon;
  label: string;
  host?: string;
  state?: State;
  note?: string | null;
  children?: ComponentChildren;
}) {
  const { icon: Icon, host, state, note, children } = props;
  return (
    <li>
      <div class="row tree-node">
        <Icon size={15} aria-hidden="true" />
        <span>
          {props.label}
          {host !== undefined && (
            <>
              {' '}
              on <a href={path`/hosts/${host}`}>{host}</a>
            </>
          )}
        </span>
        {state && badge(states[state])}
        {note && <small class="muted">{note}</small>}
      </div>
      {children && <ul>{children}</ul>}
    </li>
  );
}

function Leaf({ component: { host, state, device } }: { component: Component }) {
  return <Node icon={HardDrive} label="Component" host={host} state={state} note={device} />;
}

function Mirror({ label, components }: { label: string; components: readonly Component[] }) {
  const replicas = [...new Set(components.map(({ mirror }) => mirror))].map((index) =>
    components.filter(({ mirror }) => mirror === index),
  );
  return (
    <Node icon={Copy} label={label} note={plural(replicas.length, 'replica')}>
      {replicas.map((parts, index) => {
        const leaves = parts.map((part) => <Leaf key={part.component} component={part} />);
        if (parts.length === 1) return leaves;
        const stripes = new Set(parts.map(({ stripe }) => stripe)).size;
        return (
          <Node key={index} icon={Layers} label="Stripe set" note={plural(stripes, 'stripe')}>
            {leaves}
          </Node>
        );
      })}
    </Node>
  );
}

export function Resync({
  name,
  resync,
}: {
  name: string;
  resync: NonNullable<ObjectReply['resync']>;
}) {
  const { bytesDone, bytesLeft, bytesPerSecond, secondsLeft } = resync;
  if (resync.isEstimating === true) {
    const text = `Resync: ${roundSize(bytesDone)} copied, estimating the rest`;
    return <Progress label={`Resync of ${name}`} fraction={0} text={text} />;
  }
  const rest =
    secondsLeft === null
      ? ''
      : `, ${roundSize(bytesPerSecond)}/s, about ${formatDuration(1000 * Math.max(1, secondsLeft))}`;
  return (
    <Progress
      label={`Resync of ${name}`}
      fraction={bytesDone / (bytesDone + bytesLeft)}
      text={`Resync: ${roundSize(bytesLeft)} left${rest}`}
    />
  );
}

export function ObjectTree({ object }: { object: ObjectReply }) {
  const { components, next, partials, retired, votes, voters, nextVoters, kind } = object;
  const retreat = object.homeVoters ? `; retreated from ${object.homeVoters.join(', ')}` : '';
  const majority = `${Math.floor(voters.length / 2) + 1} of ${voters.length} needed${retreat}`;
  return (
    <ul class="tree">
      <Node
        icon={Box}
        label={kind === 'disk' ? 'Disk object' : 'Namespace object'}
        note={kind === 'disk' ? null : 'definition, lock and protection state'}
      >
        {components.length > 0 && <Mirror label="Mirror" components={components} />}
        {next.length > 0 && <Mirror label="Target layout" components={next} />}
        {partials && (
          <Node icon={Copy} label="Partial replicas" note="only what another replica misses">
            {partials.map(({ component, host, device, baseHost, state }) => (
              <Node
                key={component}
                icon={HardDrive}
                label={`For ${baseHost}`}
                host={host}
                note={device}
                state={state}
              />
            ))}
          </Node>
        )}
        {retired && (
          <Node icon={Archive} label="Retired replicas" note="kept until the disk is healthy">
            {retired.map(({ component, host, device, reachable, partial }) => (
              <Node
                key={component}
                icon={HardDrive}
                label={partial ? 'Partial component' : 'Component'}
                host={host}
                note={device}
                {...(!reachable && { state: 'absent' })}
              />
            ))}
          </Node>
        )}
        <Node
          icon={Vote}
          label="Voters"
          note={
            nextVoters.length === 0 ? majority : `${majority}; changing to ${nextVoters.join(', ')}`
          }
        >
          {votes.map(({ host, role, state }) => {
            const isWitness = role === 'witness' && kind === 'disk';
            return (
              <Node
                key={host}
                icon={isWitness ? Scale : Vote}
                label={isWitness ? 'Witness' : 'Vote'}
                host={host}
                state={state}
              />
            );
          })}
        </Node>
      </Node>
    </ul>
  );
}
