// The progress of a cluster update, and which hosts and guests run old code.

import { useState } from 'preact/hooks';
import { isUpdating, oldCodeTexts, stepTexts } from '../../../../src/model/ha/update.ts';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import type { HostSoftwareReply, UpdateReply } from '../../../../src/schema/cluster/update.ts';
import { call, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge, NotedBadge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { confirm, Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { CheckField, useForm } from '../../components/fields.tsx';
import { Progress } from '../../components/progress.tsx';
import { Loaded, Notice, Sentence } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { formatTime, plural } from '../../format.ts';
import { Conversion } from './conversion.tsx';
import { DowntimeField, RestartField, UpdateDialog } from './update-dialog.tsx';

const progressPollMs = 2000;

function ResumeDialog({ status }: { status: UpdateReply }) {
  const [skip, setSkip] = useState<readonly string[]>([]);
  const [{ allows, allowRestart }, bind] = useForm({ allows: false, allowRestart: false });
  const body = {
    ...(skip.length > 0 && { skip }),
    ...(allowRestart && { allowRestart }),
    ...(allows && { allowDowntime: true }),
  };
  const left = status.hosts.filter(({ step }) => step !== 'done');
  return (
    <Dialog
      title="Resume the update"
      submitLabel="Resume"
      onSubmit={() => call('POST /v1/cluster/update/resume', { body })}
    >
      {left.map(({ name }) => (
        <CheckField
          key={name}
          label={`Leave out ${name}`}
          value={skip.includes(name)}
          onChange={(on) => setSkip(on ? [...skip, name] : skip.filter((it) => it !== name))}
        />
      ))}
      <DowntimeField {...bind('allows')} />
      <RestartField {...bind('allowRestart')} />
    </Dialog>
  );
}

function LogDialog({ host }: { host: string }) {
  const log = useResource('GET /v1/hosts/:host/update-log', { host, everyMs: progressPollMs });
  return (
    <Dialog title={`Last update script of ${host}`}>
      <Loaded resource={log}>
        {({ output }) => (
          <pre class="update-log prewrap" tabIndex={0}>
            {output || 'There is no output.'}
          </pre>
        )}
      </Loaded>
    </Dialog>
  );
}

function Controls({ status }: { status: UpdateReply }) {
  const { state } = status;
  const stop = (verb: 'pause' | 'cancel') => (
    <Button
      needs="POST /v1/cluster/update/pause"
      onClick={() =>
        confirm({
          title: `${capitalised(verb)} the update?`,
          body: 'A host whose script has begun finishes its turn.',
          action: `${capitalised(verb)} the update`,
          isDestructive: false,
          run: () => call(`POST /v1/cluster/update/${verb}`),
        })
      }
    >
      {capitalised(verb)}
    </Button>
  );
  if (state === 'none' || state === 'done' || state === 'cancelled') {
    return (
      <DialogButton needs="POST /v1/cluster/update" dialog={<UpdateDialog />}>
        Update the cluster
      </DialogButton>
    );
  }
  return (
    <>
      {state === 'running' ? (
        stop('pause')
      ) : (
        <DialogButton
          needs="POST /v1/cluster/update/resume"
          dialog={<ResumeDialog status={status} />}
        >
          Resume
        </DialogButton>
      )}
      {state !== 'cancelling' && stop('cancel')}
    </>
  );
}

function Summary({ status: { state, since, hosts, problem, nextStep } }: { status: UpdateReply }) {
  if (since === null) return <p class="muted">The cluster has not been updated this way yet.</p>;
  const done = hosts.filter(({ step }) => step === 'done').length;
  const text = `${capitalised(state)}: ${done} of ${plural(hosts.length, 'host')} updated, since ${formatTime(since)}`;
  return (
    <div class="stack">
      {isUpdating(state) ? (
        <Progress label="Updated hosts" fraction={done / hosts.length} text={text} />
      ) : (
        <p>{text}</p>
      )}
      {problem !== null && (
        <Notice tone="danger" title="The update has stopped">
          <p>{problem}.</p>
          {nextStep !== null && <Sentence text={nextStep} />}
        </Notice>
      )}
    </div>
  );
}

function Step({ status, name }: { status: UpdateReply; name: string }) {
  const host = status.hosts.find((it) => it.name === name);
  if (host === undefined) return <>–</>;
  if (name === status.current && status.problem !== null)
    return <Badge tone="danger">Failed</Badge>;
  const tone = host.step === 'done' ? 'good' : host.step === 'pending' ? 'neutral' : 'info';
  return <NotedBadge word={[capitalised(stepTexts[host.step]), tone]} note={host.detail} />;
}

function columnsOf(status: UpdateReply): Column<HostSoftwareReply>[] {
  return [
    { header: 'Host', cell: ({ name }) => <a href={path`/hosts/${name}`}>{name}</a> },
    { header: 'Version', secondary: true, cell: ({ version }) => version ?? '–' },
    { header: 'Update', cell: ({ name }) => <Step status={status} name={name} /> },
    {
      header: 'Old code',
      cell: (host) => {
        const texts = host.answered ? oldCodeTexts(host) : ['unknown'];
        return texts.length === 0 ? 'None' : texts.map((it) => <p key={it}>{capitalised(it)}</p>);
      },
    },
    {
      header: 'Script',
      align: 'end',
      cell: ({ name }) => (
        <DialogButton needs="GET /v1/hosts/:host/update-log" dialog={<LogDialog host={name} />}>
          Output
        </DialogButton>
      ),
    },
  ];
}

export function Updates() {
  const update = useResource('GET /v1/cluster/update', { everyMs: progressPollMs });
  const software = useResource('GET /v1/cluster/software', {
    when: ({ type }) => type.startsWith('update.'),
  });
  return (
    <Loaded resource={update}>
      {(status) => (
        <>
          <Card title="Cluster update" actions={<Controls status={status} />}>
            <Summary status={status} />
          </Card>
          <Conversion />
          <TableCard label="Software of the hosts" columns={columnsOf(status)} rows={software} />
        </>
      )}
    </Loaded>
  );
}
