// The cluster's health in four numbers, and its warnings.

import {
  CircleAlert,
  CircleCheck,
  type LucideIcon,
  Monitor,
  Server,
  ShieldCheck,
  TriangleAlert,
} from 'lucide-preact';
import { useState } from 'preact/hooks';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import type { ClusterReply, WarningReply } from '../../../../src/schema/cluster/cluster.ts';
import type { Tone } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { Advice, Paragraph } from '../../components/states.tsx';
import { plural } from '../../format.ts';
import { isConnected } from '../hosts/host-state.tsx';
import { withOtherPartitions } from './other-partitions.ts';

/** A VM is down, or would not be restarted. */
const criticalCodes = new Set([
  'no-master',
  'vm-waiting',
  'vm-error',
  'vm-paused',
  'vm-service-failing',
  'vm-inaccessible',
]);
const isCritical = ({ code }: WarningReply) => criticalCodes.has(code);
const foldedWarnings = 5;

function Tile(props: {
  label: string;
  icon: LucideIcon;
  tone: Tone;
  value: string;
  note: string;
  href: string;
}) {
  const { icon: Icon } = props;
  return (
    <a class={`card tile tone-${props.tone}`} href={props.href}>
      <span class="muted">{props.label}</span>
      <Icon size={30} aria-hidden="true" />
      <strong>{props.value}</strong>
      <small class="muted" title={props.note}>
        {props.note}
      </small>
    </a>
  );
}

export function Tiles({ status }: { status: ClusterReply }) {
  const { hosts, vms, tolerance, master } = status;
  const { warnings, waiting, elsewhere } = withOtherPartitions(status);
  const tone = warnings.some(isCritical) ? 'danger' : warnings.length > 0 ? 'warning' : 'good';
  const connected = hosts.filter(isConnected).length;
  const vmNotes = [
    `${vms.protected} protected`,
    elsewhere.length > 0 && `${elsewhere.length} in another partition`,
    waiting.length > 0 && `${waiting.length} waiting`,
    vms.degraded > 0 && `${vms.degraded} degraded`,
  ];
  const isDisarmed = warnings.some(({ code }) => code === 'ha-disarmed');
  return (
    <div class="tiles">
      <Tile
        label="Health"
        tone={tone}
        icon={{ danger: CircleAlert, warning: TriangleAlert, good: CircleCheck }[tone]}
        value={{ danger: 'Critical', warning: 'Warning', good: 'Healthy' }[tone]}
        note={
          warnings.length === 0 ? 'Nothing needs attention' : plural(warnings.length, 'warning')
        }
        href={warnings.length === 0 ? '/events' : '#warnings'}
      />
      <Tile
        label="Hosts connected"
        tone={connected === hosts.length ? 'good' : 'warning'}
        icon={Server}
        value={`${connected} of ${hosts.length}`}
        note={master === null ? 'Electing a master' : `The master is ${master}`}
        href="/hosts"
      />
      <Tile
        label="VMs running"
        tone={waiting.length > 0 ? 'danger' : vms.degraded > 0 ? 'warning' : 'good'}
        icon={Monitor}
        value={`${Math.min(vms.running + elsewhere.length, vms.total)} of ${vms.total}`}
        note={vmNotes.filter(Boolean).join(', ')}
        href="/vms"
      />
      {tolerance && (
        <Tile
          label="Failures tolerated"
          tone={tolerance.hostFailures > 0 && !isDisarmed ? 'good' : 'warning'}
          icon={ShieldCheck}
          value={`${tolerance.isExact ? '' : '≥ '}${plural(tolerance.hostFailures, 'host')}`}
          note={
            isDisarmed
              ? 'Only once HA is armed again'
              : capitalised(tolerance.limit ?? 'with all protected VMs restarted')
          }
          href="/what-if"
        />
      )}
    </div>
  );
}

export function Warnings({ status }: { status: ClusterReply }) {
  const { warnings } = withOtherPartitions(status);
  const [isOpen, setOpen] = useState(false);
  if (warnings.length === 0) return null;
  const sorted = warnings.toSorted((a, b) => Number(isCritical(b)) - Number(isCritical(a)));
  const toggle = warnings.length > foldedWarnings && (
    <Button onClick={() => setOpen(!isOpen)}>
      {isOpen ? 'Show fewer' : `Show all ${warnings.length}`}
    </Button>
  );
  return (
    <Card flush title="Needs attention" actions={toggle}>
      <ul class="warnings" id="warnings">
        {sorted.slice(0, isOpen ? undefined : foldedWarnings).map((warning) => {
          const Icon = isCritical(warning) ? CircleAlert : TriangleAlert;
          return (
            <li key={warning.text} class={isCritical(warning) ? 'tone-danger' : 'tone-warning'}>
              <Icon
                size={17}
                role="img"
                aria-label={isCritical(warning) ? 'Critical' : 'Warning'}
              />
              <div>
                <Paragraph text={warning.text} />
                <small class="muted">
                  <Advice text={warning.fix} actions={warning.actions} />
                </small>
              </div>
            </li>
          );
        })}
      </ul>
    </Card>
  );
}
