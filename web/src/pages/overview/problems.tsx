// What needs attention: one entry for each cause, with its consequences folded under it.

import { CircleAlert, TriangleAlert } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { ClusterReply, ProblemReply } from '../../../../src/schema/cluster/cluster.ts';
import { path } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { Advice, Paragraph, Sentence } from '../../components/states.tsx';
import { formatDuration, formatTime, plural } from '../../format.ts';
import './problems.css';

const foldedProblems = 3;

/** The page of what the problem is chiefly about. */
function pageOf({ subjects: [first] }: ProblemReply): string | undefined {
  if (first === undefined || first.name === '*') return undefined;
  if (first.kind === 'host') return path`/hosts/${first.name}`;
  if (first.kind === 'vm') return path`/vms/${first.name}`;
  return first.kind === 'storage' ? '/storage/storages' : '/backups';
}

function Problem({ problem }: { problem: ProblemReply }) {
  const { severity, title, since, forMs, effects, risk, fix, actions } = problem;
  const isCritical = severity === 'critical';
  const Icon = isCritical ? CircleAlert : TriangleAlert;
  const folded = problem.warnings.filter(({ text, parts }) => (parts?.title ?? text) !== title);
  const page = pageOf(problem);
  return (
    <li class={isCritical ? 'tone-danger' : 'tone-warning'}>
      <Icon size={19} role="img" aria-label={isCritical ? 'Critical' : 'Warning'} />
      <div>
        <p>
          <strong>
            <Sentence text={title} />
          </strong>
          {since !== null && forMs !== null && (
            <span class="muted">
              {' '}
              since {formatTime(since)} ({formatDuration(Math.round(forMs / 1000) * 1000)} ago)
            </span>
          )}
          {page !== undefined && (
            <>
              {' '}
              <a href={page}>Open {problem.subjects[0]?.name}</a>
            </>
          )}
        </p>
        {effects.length > 0 && <Paragraph text={effects.join(' ')} />}
        {risk !== null && (
          <p>
            <b>At risk:</b> {risk}
          </p>
        )}
        <p>
          <b>Next step:</b> <Advice text={fix} actions={actions} />
        </p>
        {folded.length > 0 && (
          <details>
            <summary>Details</summary>
            <ul>
              {folded.map(({ text }) => (
                <li key={text}>
                  <Sentence text={text} />
                </li>
              ))}
            </ul>
          </details>
        )}
      </div>
    </li>
  );
}

export function Problems({ status: { problems = [] } }: { status: ClusterReply }) {
  const [isOpen, setOpen] = useState(false);
  if (problems.length === 0) return null;
  const toggle = problems.length > foldedProblems && (
    <Button onClick={() => setOpen(!isOpen)}>
      {isOpen ? 'Show fewer' : `Show all ${plural(problems.length, 'problem')}`}
    </Button>
  );
  return (
    <Card flush title="Needs attention" actions={toggle}>
      <ul class="problems" id="problems">
        {problems.slice(0, isOpen ? undefined : foldedProblems).map((problem, index) => (
          <Problem key={`${problem.key} ${index}`} problem={problem} />
        ))}
      </ul>
    </Card>
  );
}
