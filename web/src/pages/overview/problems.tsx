// What needs attention: one entry for each kind of problem, with its next step. Only the worst shows all its consequences.

import { CircleAlert, CircleCheck, TriangleAlert } from 'lucide-preact';
import { useState } from 'preact/hooks';
import type { ClusterReply, ProblemReply } from '../../../../src/schema/cluster/cluster.ts';
import { path } from '../../api/client.ts';
import { Card } from '../../components/card.tsx';
import { Advice, Sentence } from '../../components/states.tsx';
import { formatDuration, formatTime } from '../../format.ts';
import { ManualLink } from '../../manual/manual-link.tsx';
import { targetOfProblem } from '../../manual/targets.ts';
import { type ProblemGroup, problemGroups } from './problem-groups.ts';
import './problems.css';

const foldedGroups = 3;

/** The page of what the problem is chiefly about. */
function pageOf({ subjects: [first] }: ProblemReply): string | undefined {
  if (first === undefined || first.name === '*') return undefined;
  if (first.kind === 'host') return path`/hosts/${first.name}`;
  if (first.kind === 'vm') return path`/vms/${first.name}`;
  return first.kind === 'storage' ? '/storage/storages' : '/backups';
}

function Head({ problem, isFirst }: { problem: ProblemReply; isFirst?: boolean }) {
  const { title, since, forMs, subjects } = problem;
  const page = pageOf(problem);
  return (
    <div class="problem-head">
      <h3>
        <Sentence text={title} />
      </h3>{' '}
      {since !== null && forMs !== null && (
        <small class="muted nowrap" title={`Since ${formatTime(since)}`}>
          for {formatDuration(Math.max(1, Math.round(forMs / 1000)) * 1000)}
        </small>
      )}{' '}
      {page !== undefined && <a href={page}>Open {subjects[0]?.name}</a>}{' '}
      {isFirst && <ManualLink target={targetOfProblem(problem.code)} about="this problem" />}
    </div>
  );
}

function Others({ problems }: { problems: readonly ProblemReply[] }) {
  if (problems.length === 0) return null;
  const pages = new Map(
    problems.flatMap((it) => {
      const page = pageOf(it);
      return page === undefined ? [] : [[page, it.subjects[0]?.name] as const];
    }),
  );
  return (
    <p class="problem-others">
      <strong>{problems.length} more of this kind</strong>
      {[...pages].map(([page, name], at) => [at === 0 ? ': ' : ', ', <a href={page}>{name}</a>])}
    </p>
  );
}

function Fact({ term, texts }: { term: string; texts: readonly string[] }) {
  return (
    texts.length > 0 && (
      <div>
        <dt>{term}</dt>
        <dd>
          <Sentence text={texts.join(' ')} />
        </dd>
      </div>
    )
  );
}

function Group({ group, isWorst }: { group: ProblemGroup; isWorst: boolean }) {
  const [isOpen, setOpen] = useState(false);
  const { worst, others, effects, risks, steps, details } = group;
  const isCritical = worst.severity === 'critical';
  const Icon = isCritical ? CircleAlert : TriangleAlert;
  const hasMore =
    details.length > 0 || others.length > 0 || (!isWorst && effects.length + risks.length > 0);
  return (
    <li class={isCritical ? 'tone-danger' : 'tone-warning'}>
      <Icon size={19} role="img" aria-label={isCritical ? 'Critical' : 'Warning'} />
      <div>
        <Head problem={worst} isFirst />
        {isOpen ? (
          others.map((it) => <Head key={it.key} problem={it} />)
        ) : (
          <Others problems={others} />
        )}
        <dl>
          {(isWorst || isOpen) && (
            <>
              <Fact term="Effect" texts={isOpen ? effects : worst.effects} />
              <Fact term="At risk" texts={isOpen ? risks : [worst.risk ?? []].flat()} />
            </>
          )}
          <div class="problem-step">
            <dt>Next step</dt>
            {steps.slice(0, isOpen ? undefined : 1).map(({ fix, actions }) => (
              <dd key={fix}>
                <Advice text={fix} actions={actions} />
              </dd>
            ))}
          </div>
        </dl>
        {isOpen && details.length > 0 && (
          <ul>
            {details.map((text) => (
              <li key={text}>
                <Sentence text={text} />
              </li>
            ))}
          </ul>
        )}
      </div>
      {hasMore && (
        <button type="button" class="link" aria-expanded={isOpen} onClick={() => setOpen(!isOpen)}>
          Details
        </button>
      )}
    </li>
  );
}

export function Problems({ status: { problems } }: { status: ClusterReply }) {
  const [isOpen, setOpen] = useState(false);
  const groups = problemGroups(problems);
  if (groups.length === 0)
    return (
      <p class="card all-clear tone-good" id="problems">
        <CircleCheck size={19} aria-hidden="true" /> Nothing needs attention
      </p>
    );
  const toggle = groups.length > foldedGroups && (
    <button type="button" class="link" onClick={() => setOpen(!isOpen)}>
      {isOpen ? 'Show fewer' : `Show ${groups.length - foldedGroups} more`}
    </button>
  );
  return (
    <Card flush title="Needs attention" actions={toggle}>
      <ul class="problems" id="problems">
        {groups.slice(0, isOpen ? undefined : foldedGroups).map((group, index) => (
          <Group key={group.key} group={group} isWorst={index === 0} />
        ))}
      </ul>
    </Card>
  );
}
