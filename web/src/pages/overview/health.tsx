// The cluster's health in four numbers.

import {
  CircleAlert,
  CircleCheck,
  type LucideIcon,
  Monitor,
  Server,
  ShieldCheck,
  TriangleAlert,
} from 'lucide-preact';
import type { ClusterReply } from '../../../../src/schema/cluster/cluster.ts';
import type { Tone } from '../../components/badge.tsx';
import { isConnected } from '../hosts/host-state.tsx';

function Tile(props: {
  label?: string;
  icon: LucideIcon;
  tone: Tone;
  value: string;
  note: string;
  href: string;
}) {
  const { icon: Icon } = props;
  return (
    <a class={`tile tone-${props.tone}`} href={props.href}>
      <Icon size={36} aria-hidden="true" />
      <span>
        <strong>{props.value}</strong> {props.label}
      </span>
      <small class="muted" title={props.note}>
        {props.note}
      </small>
    </a>
  );
}

export function Tiles({ status }: { status: ClusterReply }) {
  const { hosts, vms, tolerance, master, warnings, problems } = status;
  const { paused = 0 } = vms;
  const guestless = status.waiting.filter(({ isPaused }) => !isPaused);
  // HA keeps a VM that runs in another partition on its wait list, in case it fails there.
  const elsewhere = guestless.filter(({ runsOn }) => runsOn !== undefined);
  const waiting = guestless.filter(({ runsOn }) => runsOn === undefined);
  const isCritical = problems.some(({ severity }) => severity === 'critical');
  const tone = isCritical ? 'danger' : problems.length > 0 ? 'warning' : 'good';
  const connected = hosts.filter((it) => isConnected(it) && it.storage !== 'unreachable').length;
  const vmNotes = [
    elsewhere.length > 0 && `${elsewhere.length} on the other side`,
    paused > 0 && `${paused} paused`,
    waiting.length > 0 && `${waiting.length} waiting`,
    vms.degraded > 0 && `${vms.degraded} degraded`,
  ];
  const [worst] = problems;
  const more = problems.length - 1;
  const isDisarmed = warnings.some(({ code }) => code === 'ha-disarmed');
  return (
    <div class="tiles">
      <Tile
        tone={tone}
        icon={{ danger: CircleAlert, warning: TriangleAlert, good: CircleCheck }[tone]}
        value={{ danger: 'Critical', warning: 'Warning', good: 'Healthy' }[tone]}
        note={
          worst === undefined ? 'No problems' : worst.title + (more > 0 ? ` (+${more} more)` : '')
        }
        href={problems.length === 0 ? '/events' : '#problems'}
      />
      <Tile
        label="hosts connected"
        tone={connected === hosts.length ? 'good' : 'warning'}
        icon={Server}
        value={`${connected} of ${hosts.length}`}
        note={master === null ? 'Electing a master' : `The master is ${master}`}
        href="/hosts"
      />
      <Tile
        label="VMs running"
        tone={waiting.length + paused > 0 ? 'danger' : vms.degraded > 0 ? 'warning' : 'good'}
        icon={Monitor}
        value={[Math.min(vms.running + elsewhere.length, vms.total), vms.total]
          .map((it) => it.toLocaleString('en'))
          .join(' of ')}
        note={
          vmNotes.filter(Boolean).join(', ') || `${vms.protected.toLocaleString('en')} protected`
        }
        href="/vms"
      />
      {tolerance && (
        <Tile
          label={
            tolerance.hostFailures === 1 ? 'host failure tolerated' : 'host failures tolerated'
          }
          tone={tolerance.hostFailures > 0 && !isDisarmed ? 'good' : 'warning'}
          icon={ShieldCheck}
          value={`${tolerance.isExact ? '' : '≥ '}${tolerance.hostFailures}`}
          note={
            isDisarmed
              ? 'Only once HA is armed again'
              : tolerance.hostFailures === 0
                ? `The next could ${tolerance.protectedHostFailures ? 'cost data' : 'leave VMs down'}`
                : 'With all protected VMs restarted'
          }
          href="/what-if"
        />
      )}
    </div>
  );
}
