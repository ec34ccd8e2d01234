// The hosts' networks: the progress of the last change, and the interfaces that each host has.

import { changeStepTexts, isChanging } from '../../../../../src/model/network/host-change.ts';
import { capitalised } from '../../../../../src/model/text/state-words.ts';
import type { NetworkChangeReply } from '../../../../../src/schema/network/host-network.ts';
import { call } from '../../../api/client.ts';
import { useResource } from '../../../api/resource.ts';
import { Badge, NotedBadge } from '../../../components/badge.tsx';
import { Button } from '../../../components/button.tsx';
import { Card } from '../../../components/card.tsx';
import { confirm } from '../../../components/dialog.tsx';
import { DialogButton } from '../../../components/dialog-button.tsx';
import { Folded } from '../../../components/fields.tsx';
import { Progress } from '../../../components/progress.tsx';
import { Loaded, Notice, Paragraph, Paragraphs } from '../../../components/states.tsx';
import { type Column, Table } from '../../../components/table.tsx';
import { formatTime, plural } from '../../../format.ts';
import { FileDialog } from './file-dialog.tsx';
import { Interfaces } from './interfaces.tsx';
import { bridgesIn } from './rows.ts';
import { VlanDialog } from './vlan-dialog.tsx';
import './networks.css';

type Turn = NetworkChangeReply['hosts'][number];

const progressPollMs = 2000;
/** Each look starts programs on every host. The change from one interval to the other loads at once. */
const lookMs = { changing: 30_000, idle: 120_000 };
/** The turns of more hosts are shown on request. */
const fewHosts = 8;

function CancelButton({ hasFailed }: { hasFailed: boolean }) {
  const action = hasFailed ? 'Give the change up' : 'Cancel the change';
  const stopped = hasFailed ? 'The warning ends.' : 'A host that is trying the change rolls back.';
  return (
    <Button
      needs="POST /v1/network/change/cancel"
      onClick={() =>
        confirm({
          title: `${action}?`,
          body: `${stopped} Hosts that have kept the change stay changed.`,
          action,
          isDestructive: false,
          run: () => call('POST /v1/network/change/cancel'),
        })
      }
    >
      {action}
    </Button>
  );
}

function columnsOf({ current, problem }: NetworkChangeReply): Column<Turn>[] {
  return [
    { header: 'Host', cell: ({ name }) => name },
    { header: 'Network', cell: ({ isKept }) => (isKept ? 'New' : 'Old') },
    {
      header: 'Step',
      cell({ name, step, detail, isKept }) {
        const hasFailed = name === current && problem !== null;
        if (hasFailed && step === 'done') return <Badge tone="danger">Failed</Badge>;
        const isAtRest = step === 'pending' || step === 'done';
        const tone = isAtRest ? (isKept ? 'good' : 'neutral') : 'info';
        return <NotedBadge word={[capitalised(changeStepTexts[step]), tone]} note={detail} />;
      },
    },
  ];
}

function Summary({ status }: { status: NetworkChangeReply }) {
  const { state, since, hosts, current, problem, nextStep } = status;
  if (since === null) return <p class="muted">Holdfast has not changed the hosts' networks yet.</p>;
  const kept = hosts.filter(({ isKept }) => isKept).length;
  const text = `${capitalised(state)}: ${kept} of ${plural(hosts.length, 'host')} changed, since ${formatTime(since)}`;
  const step = hosts.find(({ name }) => name === current)?.step;
  const warnings = hosts.flatMap((host) => host.warnings.map((it) => `${host.name} ${it}.`));
  return (
    <div class="stack">
      {isChanging(state) ? (
        <Progress
          label="Changed hosts"
          fraction={kept / hosts.length}
          text={step === undefined ? text : `${text}. ${current}: ${changeStepTexts[step]}`}
        />
      ) : (
        <p>{text}</p>
      )}
      {problem !== null && (
        <Notice tone={state === 'cancelled' ? 'neutral' : 'danger'} title="The change has stopped">
          <p>{problem}.</p>
          {nextStep !== null && <Paragraph text={nextStep} />}
        </Notice>
      )}
      {warnings.length > 0 && (
        <Notice tone="warning">
          <Paragraphs texts={warnings} most={10} />
        </Notice>
      )}
      {hosts.length > 0 && state !== 'done' && (
        <Folded summary="The hosts' turns" isOpen={hosts.length <= fewHosts}>
          <Table label="Turns" columns={columnsOf(status)} rows={hosts} />
        </Folded>
      )}
    </div>
  );
}

function Overview({ status }: { status: NetworkChangeReply }) {
  const { state } = status;
  const networks = useResource('GET /v1/network', {
    everyMs: isChanging(state) ? lookMs.changing : lookMs.idle,
    when: ({ type }) => type === 'network.finished',
  });
  const bridges = bridgesIn(networks.data ?? []);
  const isBusy = isChanging(state) ? 'A change is under way.' : null;
  const noBridge = 'Holdfast manages no bridge yet. Apply a network file first.';
  const actions = (
    <>
      <DialogButton
        needs="POST /v1/network/change"
        disabledReason={isBusy ?? (networks.data && bridges.length === 0 ? noBridge : null)}
        isBusy={networks.data === undefined && networks.error === undefined}
        dialog={<VlanDialog bridges={bridges} />}
      >
        Add or remove VLANs
      </DialogButton>
      <DialogButton needs="POST /v1/network/change" disabledReason={isBusy} dialog={<FileDialog />}>
        Edit the network file
      </DialogButton>
      {(state === 'running' || state === 'failed') && (
        <CancelButton hasFailed={state === 'failed'} />
      )}
    </>
  );
  return (
    <>
      <Card title="Change of the networks" actions={actions}>
        <Summary status={status} />
      </Card>
      <Interfaces networks={networks} />
    </>
  );
}

export function Networks() {
  const change = useResource('GET /v1/network/change', { everyMs: progressPollMs });
  return <Loaded resource={change}>{(status) => <Overview status={status} />}</Loaded>;
}
