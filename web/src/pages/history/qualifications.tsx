// The list of qualifications, and the progress and the report of one.

import { ClipboardCheck, Download } from 'lucide-preact';
import { type ComponentChild, h } from 'preact';
import { useEffect, useMemo, useRef, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { legendLines, legendTitle } from '../../../../src/report/legend.ts';
import type { Markup } from '../../../../src/report/markup.ts';
import { fileNameOf, reportFiles, reportMarkup } from '../../../../src/report/page.ts';
import { reportStyles } from '../../../../src/report/styles.ts';
import {
  findingsText,
  missingText,
  outcomeWords,
  plugOrder,
  scopeText,
} from '../../../../src/report/words.ts';
import type {
  Qualification,
  QualificationSummary,
} from '../../../../src/schema/cluster/qualification.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { saveFile } from '../../components/download.ts';
import { Folded } from '../../components/fields.tsx';
import { EmptyState, Loaded, Notice, Paragraphs } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { RunningTask } from '../../components/task-state.tsx';
import { formatTime } from '../../format.ts';

export const runPath = (id: string): string => path`/availability/qualification?run=${id}`;

const when = ({ type }: { type: string }): boolean => type.startsWith('qualification.');

const columns: readonly Column<QualificationSummary>[] = [
  { header: 'Started', cell: (it) => <a href={runPath(it.id)}>{formatTime(it.startedAt)}</a> },
  { header: 'Outcome', cell: (it) => badge(outcomeWords[it.outcome]) },
  { header: 'Findings', cell: findingsText },
  { header: 'Steps', cell: (it) => scopeText(it.steps), secondary: true },
  { header: 'User', cell: (it) => it.user ?? '-', secondary: true },
];

const drawn = (markup: Markup): ComponentChild =>
  typeof markup === 'string'
    ? markup
    : h(markup.tag, markup.attributes, markup.children.map(drawn));

/** An old reply must not ask for a cut, because the test may have ended since. */
function PlugOrder({
  run: { pullPower, waitsFor },
  isStale,
}: {
  run: Qualification;
  isStale: boolean;
}) {
  const last = useRef(waitsFor);
  last.current = waitsFor ?? last.current;
  const order = plugOrder(pullPower ?? '', waitsFor, last.current);
  if (order === null || (isStale && waitsFor === 'cut')) return null;
  return (
    <p
      role="alert"
      class={`plug-order tone-${waitsFor === null ? 'danger' : waitsFor === 'cut' ? 'warning' : 'info'}`}
    >
      {order}
    </p>
  );
}

function Report({ run: { id, report, legend } }: { run: Qualification }) {
  const body = useMemo(() => {
    const detailsOf = (number: number): string[] =>
      legend.details.flatMap(({ finding, text }) => (finding === number ? text : []));
    return drawn(reportMarkup(report, detailsOf));
  }, [report, legend]);
  const downloads = (['html', 'json'] as const).map((format) => (
    <Button
      icon={Download}
      onClick={() => saveFile(fileNameOf(report, format), reportFiles[format](report))}
    >
      Download {format.toUpperCase()}
    </Button>
  ));
  return (
    <>
      <Card stacked title={`Run ${id}`} actions={report.outcome !== 'running' && downloads}>
        {report.outcome === 'running' && <RunningTask id={id} />}
        <Folded summary={legendTitle}>
          <div>
            <Paragraphs texts={legendLines(legend)} />
          </div>
        </Folded>
      </Card>
      <style>{reportStyles}</style>
      {body}
    </>
  );
}

function Run({ id }: { id: string }) {
  const [hasEnded, setEnded] = useState(false);
  const resource = useResource('GET /v1/qualifications/:id', {
    id,
    when,
    everyMs: hasEnded ? Infinity : 1500,
  });
  const outcome = resource.data?.report.outcome ?? 'running';
  useEffect(() => setEnded(outcome !== 'running'), [outcome]);
  return (
    <Loaded resource={resource}>
      {(run) => (
        <>
          <PlugOrder run={run} isStale={resource.error !== undefined} />
          <Report run={run} />
        </>
      )}
    </Loaded>
  );
}

function List() {
  const empty = (
    <EmptyState icon={ClipboardCheck} title="No qualification was found">
      A qualification tests the drives, links and hosts of this cluster, and names what falls short.
    </EmptyState>
  );
  return (
    <Loaded resource={useResource('GET /v1/qualifications', { when })}>
      {({ qualifications, missing }) => (
        <>
          {missing.length > 0 && <Notice tone="warning">{missingText(missing)}</Notice>}
          <TableCard label="Qualifications" columns={columns} rows={qualifications} empty={empty} />
        </>
      )}
    </Loaded>
  );
}

export function Qualifications() {
  const id = useLocation().query['run'];
  return id ? <Run key={id} id={id} /> : <List />;
}
