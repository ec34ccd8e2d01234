// What would become of the VMs if hosts failed now. It only asks, and changes nothing.

import { useState } from 'preact/hooks';
import type { WhatIfBody, WhatIfReply } from '../../../../src/schema/cluster/capacity.ts';
import type { ClusterReply } from '../../../../src/schema/cluster/cluster.ts';
import { path } from '../../api/client.ts';
import { Badge } from '../../components/badge.tsx';
import { CheckField, SelectField } from '../../components/fields.tsx';
import { EmptyState, Loaded, Notice, Sentence } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { plural } from '../../format.ts';
import { useWhatIf } from './use-what-if.ts';
import './hosts.css';

type Failure = WhatIfReply['failures'][number];

const maxFailures = 100;
const maxLost = 20;

export function Outcome({ failure, isPartial }: { failure: Failure; isPartial: boolean }) {
  const { lost, lostCount, losingData, losingDataCount, restarted, unknown } = failure;
  if (unknown !== undefined)
    return (
      <div class="outcome">
        <div class="row">
          <Badge tone="warning">Unknown from here</Badge>
        </div>
        <p>{unknown}</p>
      </div>
    );
  const shown = lost.slice(0, maxLost);
  return (
    <div class="outcome">
      <div class="row">
        {losingDataCount > 0 && (
          <Badge tone="danger">Data of {plural(losingDataCount, 'VM')} lost</Badge>
        )}
        {lostCount === 0 ? (
          <Badge tone={isPartial ? 'warning' : losingDataCount > 0 ? 'neutral' : 'good'}>
            {isPartial ? 'Uncertain during the split' : 'No VM stays down'}
          </Badge>
        ) : (
          <Badge tone={lost.some((vm) => vm.isProtected) ? 'danger' : 'warning'}>
            {plural(lostCount, 'VM')} down
          </Badge>
        )}
        <span class="muted">HA restarts {restarted === 0 ? 'none' : plural(restarted, 'VM')}</span>
      </div>
      {shown.map(({ vm, name, text }) => (
        <p key={vm}>
          <a href={path`/vms/${name}`}>{name}</a>: <Sentence text={text} />
        </p>
      ))}
      {lostCount > shown.length && <p class="muted">and {lostCount - shown.length} more</p>}
      {losingData.slice(0, maxLost).map(({ vm, name, disk }) => (
        <p key={vm}>
          <a href={path`/vms/${name}`}>{name}</a>: The latest writes of {disk} have no other copy.
        </p>
      ))}
    </div>
  );
}

const columnsOf = (isPartial: boolean): readonly Column<Failure>[] => [
  {
    header: 'If these fail',
    width: '22%',
    cell: ({ hosts, site }) => <strong>{site === null ? hosts.join(', ') : `Site ${site}`}</strong>,
  },
  { header: 'Outcome', cell: (failure) => <Outcome failure={failure} isPartial={isPartial} /> },
];

function Outcomes({ request }: { request: WhatIfBody }) {
  return (
    <Loaded resource={useWhatIf(request)}>
      {({ failures, isDisarmed, limitation }) => (
        <>
          {limitation && (
            <Notice tone="warning" title="These outcomes are incomplete">
              {limitation}
            </Notice>
          )}
          {isDisarmed && (
            <Notice tone="warning" title="HA is disarmed">
              These outcomes assume that it is armed.
            </Notice>
          )}
          <TableCard
            label="Outcomes"
            columns={columnsOf(limitation !== undefined)}
            rows={failures
              .toSorted(
                (a, b) => b.losingDataCount - a.losingDataCount || b.lostCount - a.lostCount,
              )
              .slice(0, maxFailures)}
            rowKey={({ hosts, site }) => `${site} ${hosts.join()}`}
            empty={<EmptyState title="No such failure is possible now" />}
          />
          {failures.length > maxFailures && (
            <p class="muted">
              These are the worst {maxFailures} of {failures.length}.
            </p>
          )}
        </>
      )}
    </Loaded>
  );
}

const modes = {
  each: 'Each host alone',
  pairs: 'Each pair of hosts',
  chosen: 'Hosts that I choose',
};

export function WhatIf({ status: { hosts, tolerance } }: { status: ClusterReply }) {
  const [mode, setMode] = useState<keyof typeof modes>('each');
  const [chosen, setChosen] = useState<readonly string[]>([]);
  const request = { each: {}, pairs: { pairs: true }, chosen: { hosts: chosen } }[mode];
  return (
    <>
      {tolerance && (
        <Notice
          tone={tolerance.hostFailures > 0 ? 'good' : 'warning'}
          title={
            tolerance.hostFailures === 0
              ? 'The cluster tolerates no further host failure'
              : `All protected VMs and all data survive the failure of any ${tolerance.hostFailures === 1 ? 'one host' : plural(tolerance.hostFailures, 'host')}`
          }
        >
          {tolerance.limit !== null && <Sentence text={tolerance.limit} />}
        </Notice>
      )}
      <div class="row what-if-choice">
        <SelectField label="What fails" value={mode} onChange={setMode} options={modes} />
        {mode === 'chosen' && (
          <fieldset>
            <legend class="visually-hidden">Hosts that fail at once</legend>
            {hosts.map(({ name }) => (
              <CheckField
                key={name}
                label={name}
                value={chosen.includes(name)}
                onChange={(isOn) =>
                  setChosen(isOn ? [...chosen, name] : chosen.filter((other) => other !== name))
                }
              />
            ))}
          </fieldset>
        )}
      </div>
      {mode === 'chosen' && chosen.length === 0 ? (
        <p class="muted">Choose the hosts that fail at once.</p>
      ) : (
        <Outcomes request={request} />
      )}
    </>
  );
}
