// The balancing of VMs and of disks: what it would move now, and whether it runs by itself.

import { roundSize } from '../../../../src/model/quantities.ts';
import type { BalancePlanReply, BalancingMove } from '../../../../src/schema/cluster/capacity.ts';
import type { DiskBalanceReply } from '../../../../src/schema/storage/disk-balance.ts';
import { call, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Progress } from '../../components/progress.tsx';
import { LoadedCard, Notice, Paragraphs } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { toast } from '../../components/toast.tsx';
import { plural } from '../../format.ts';

/** A plan takes work, so events do not renew it. */
const polled = { when: () => false };
const nothingToMove = 'There is nothing to move.';

function Automatic(props: { of: string; isOn: boolean; set: (isOn: boolean) => Promise<unknown> }) {
  const { isOn } = props;
  const verb = isOn ? 'Turn off' : 'Turn on';
  return (
    <div class="row">
      Automatic balancing <Badge tone={isOn ? 'good' : 'neutral'}>{isOn ? 'On' : 'Off'}</Badge>
      <Button
        needs="PUT /v1/cluster/balance/auto"
        label={`${verb} automatic balancing of ${props.of}`}
        onClick={() => props.set(!isOn)}
      >
        {verb}
      </Button>
    </div>
  );
}

function share(label: string, now: number, after: number) {
  const text = now === after ? `${now}%` : `${now}%, and ${after}% after the moves`;
  return <Progress label={label} fraction={now / 100} text={text} />;
}

const hostColumns: readonly Column<BalancePlanReply['hosts'][number]>[] = [
  { header: 'Host', cell: ({ host }) => <a href={path`/hosts/${host}`}>{host}</a> },
  {
    header: 'CPU of guests',
    width: '40%',
    cell: (it) => share(`CPU of ${it.host}`, it.cpuPercent, it.cpuPercentAfter),
  },
  {
    header: 'Memory of guests',
    width: '40%',
    cell: (it) => share(`Memory of ${it.host}`, it.memoryPercent, it.memoryPercentAfter),
  },
];

const moveColumns: readonly Column<BalancingMove>[] = [
  { header: 'VM', cell: ({ name, companions }) => [name, ...companions].join(', ') },
  { header: 'From', cell: ({ from }) => from },
  { header: 'To', cell: ({ to }) => to },
  { header: 'Reason', secondary: true, cell: ({ text }) => text },
];

/** Each move counts on those before it, so the first failure ends the run. */
async function carryOut(moves: readonly BalancingMove[]): Promise<void> {
  for (const { vm, name, to } of moves) {
    await call('POST /v1/cluster/balance/moves', { body: { vm, to } });
    toast(`Migrated ${name} to ${to}`);
  }
}

export function VmBalancing() {
  const plan = useResource('GET /v1/cluster/balance', polled);
  const moves = plan.data?.moves ?? [];
  const apply = (
    <Button
      needs="POST /v1/cluster/balance/moves"
      disabledReason={moves.length === 0 ? nothingToMove : null}
      onClick={() => carryOut(moves)}
    >
      Balance VMs now
    </Button>
  );
  return (
    <LoadedCard title="VMs" actions={apply} resource={plan}>
      {({ isAutomatic, hosts, notes }) => (
        <div class="stack">
          <Automatic
            of="VMs"
            isOn={isAutomatic}
            set={(vms) => call('PUT /v1/cluster/balance/auto', { body: { vms } })}
          />
          <Table
            label="Load of hosts"
            columns={hostColumns}
            rows={hosts}
            rowKey={({ host }) => host}
            empty=""
          />
          <Table
            label="Proposed migrations"
            columns={moveColumns}
            rows={moves}
            rowKey={({ vm }) => vm}
            empty={<p class="muted">{nothingToMove}</p>}
          />
          <Paragraphs texts={notes} isMuted />
        </div>
      )}
    </LoadedCard>
  );
}

const diskColumns: readonly Column<DiskBalanceReply['moves'][number]>[] = [
  { header: 'Disk', cell: ({ disk }) => disk },
  { header: 'Size', cell: ({ sizeBytes }) => roundSize(sizeBytes) },
  { header: 'From', cell: ({ from, fromDevices }) => `${from} (${fromDevices.join(', ')})` },
  { header: 'To', cell: ({ to, toDevices }) => `${to} (${toDevices.join(', ')})` },
];

export function DiskBalancing() {
  const plan = useResource('GET /v1/cluster/balance/disks', polled);
  const { moves = [], isRunning = false, blocker = null } = plan.data ?? {};
  const apply = (
    <Button
      needs="POST /v1/cluster/balance/disks"
      isBusy={isRunning}
      disabledReason={blocker ?? (moves.length === 0 ? nothingToMove : null)}
      onClick={() => call('POST /v1/cluster/balance/disks')}
    >
      Balance disks now
    </Button>
  );
  return (
    <LoadedCard title="Disks" actions={apply} resource={plan}>
      {({ isAutomatic, error }) => (
        <div class="stack">
          <Automatic
            of="disks"
            isOn={isAutomatic}
            set={(disks) => call('PUT /v1/cluster/balance/disks/auto', { body: { disks } })}
          />
          {isRunning && (
            <Notice title={`${plural(moves.length, 'move')} left`}>
              <a href="/tasks">Follow the task</a>
            </Notice>
          )}
          {blocker !== null && (
            <Notice tone="warning" title="No replica is moved now">
              {blocker}
            </Notice>
          )}
          {error !== null && (
            <Notice tone="warning" title="The last run ended early">
              {error}
            </Notice>
          )}
          <Table
            label="Moves of replicas"
            columns={diskColumns}
            rows={moves}
            rowKey={({ disk, from }) => `${disk} ${from}`}
            empty={blocker === null && <p class="muted">{nothingToMove}</p>}
          />
        </div>
      )}
    </LoadedCard>
  );
}
