// What the next failure would cost: a row for each host, site or device, and a column for each fate of the VMs.

import { useState } from 'preact/hooks';
import { sentence } from '../../../../src/model/text/sentence.ts';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import type { ClusterReply } from '../../../../src/schema/cluster/cluster.ts';
import type { Readiness } from '../../../../src/schema/cluster/readiness.ts';
import { path } from '../../api/client.ts';
import { Badge } from '../../components/badge.tsx';
import { Card } from '../../components/card.tsx';
import { Loaded, Paragraph, Paragraphs, Sentence } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { plural } from '../../format.ts';
import { useWhatIf } from '../hosts/use-what-if.ts';
import { type FailureRow, failureRows, foldedRows } from './failure-rows.ts';

const listedVms = 5;

const asSentence = (clause: string): string => sentence(capitalised(clause));

function Count(props: {
  count: number | null;
  prefix?: string | false | undefined;
  tone?: string;
}) {
  const { count, prefix, tone } = props;
  if (count === null)
    return (
      <span class="muted" role="img" aria-label="Not predicted" title="Not predicted">
        –
      </span>
    );
  if (count === 0) return <span class="muted">0</span>;
  return (
    <span class={tone && `cost cost-${tone}`}>
      {prefix}
      {count.toLocaleString('en')}
    </span>
  );
}

const columns: readonly Column<FailureRow>[] = [
  { header: 'If this fails', cell: ({ label }) => <strong>{label}</strong> },
  {
    header: 'VMs restart',
    align: 'end',
    cell: ({ restarted, kind }) => <Count count={restarted} prefix={kind === 'anyHost' && '≤ '} />,
    sortBy: ({ restarted }) => restarted ?? -1,
  },
  {
    header: 'VMs stay down',
    align: 'end',
    cell: ({ down, off }) => (
      <>
        <Count count={down} tone="down" />
        {off > 0 && (
          <small class="nowrap" title={`${plural(off, 'VM')} that could not be started afterwards`}>
            {' '}
            +{off} off
          </small>
        )}
      </>
    ),
    sortBy: ({ down }) => down ?? -1,
  },
  {
    header: 'VMs lose data',
    align: 'end',
    cell: (row) => <Count count={row.losingData} tone="data" />,
    sortBy: ({ losingData }) => losingData ?? -1,
  },
];

function detailsOf({ texts, lost, down }: FailureRow) {
  // The texts already tell of the VMs that would lose their storage.
  const others = lost.filter(({ cause }) => cause !== 'storage' || texts.length === 0);
  const shown = others.slice(0, listedVms);
  const rest = shown.length === 0 ? 0 : (down ?? 0) - shown.length;
  return (
    texts.length + shown.length > 0 && (
      <>
        <Paragraphs texts={texts.map(asSentence)} />
        {shown.map(({ vm, name, text }) => (
          <p key={vm}>
            <a href={path`/vms/${name}`}>{name}</a>: <Sentence text={text} />
          </p>
        ))}
        {rest > 0 && <p>and {rest} more</p>}
      </>
    )
  );
}

export function NextFailure({ status, readiness }: { status: ClusterReply; readiness: Readiness }) {
  const [isUnfolded, unfold] = useState(false);
  const whatIf = useWhatIf({});
  const { isReady, text, risks, sites } = readiness;
  const witnesses = status.hosts.flatMap(({ name, isWitness }) => (isWitness ? name : []));
  const rows = whatIf.data ? failureRows(whatIf.data.failures, readiness, witnesses) : [];
  const tone = isReady ? 'good' : risks[0]?.cost === 'lost' ? 'danger' : 'warning';
  const notes = [
    asSentence(text),
    sites && `Sites: ${sentence(sites.text)}`,
    whatIf.data?.isDisarmed && 'HA is disarmed. The table assumes that it is armed.',
    whatIf.data?.limitation,
  ];
  return (
    <Card
      flush
      title="Next failure"
      badge={<Badge tone={tone}>{isReady ? 'Ready' : 'Not ready'}</Badge>}
      actions={<a href="/what-if">What if</a>}
    >
      <Loaded resource={whatIf}>
        {() => (
          <Table
            label="VMs that each failure would affect"
            columns={columns}
            rows={rows}
            most={isUnfolded ? undefined : foldedRows}
            rowKey={({ label }) => label}
            toneOf={(row) => row.tone}
            detailsOf={detailsOf}
          />
        )}
      </Loaded>
      <div class="card-note">
        {rows.length > foldedRows && (
          <button type="button" class="link" onClick={() => unfold(!isUnfolded)}>
            {isUnfolded ? 'Show fewer' : `Show all ${rows.length}`}
          </button>
        )}
        <Paragraph text={notes.filter(Boolean).join(' ')} />
        {isUnfolded && readiness.moreRisks > 0 && (
          <p>{plural(readiness.moreRisks, 'smaller risk')} not listed.</p>
        )}
      </div>
    </Card>
  );
}
