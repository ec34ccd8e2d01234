// Rehearses failures on a simulated copy of this cluster, and plays any of them.

import { Play } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import type { Case } from '../../../../src/simulator/rehearsal/case.ts';
import {
  chooseCases,
  existingTrouble,
  omissions,
} from '../../../../src/simulator/rehearsal/cases.ts';
import { call } from '../../api/client.ts';
import { once, useResource } from '../../api/resource.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { Page } from '../../components/page.tsx';
import { Progress } from '../../components/progress.tsx';
import { Alert, EmptyState, Notice } from '../../components/states.tsx';
import { CaseFields, choiceOf, wordOf } from './case-fields.tsx';
import { rehearseAll } from './pool.ts';
import { CaseTable, VmTable, Weaknesses } from './results.tsx';
import type { PlayableCase } from './simulation/recording.ts';
import { Run } from './simulation/run.tsx';

interface State {
  readonly cases: readonly Case[];
  readonly notes: readonly string[];
  readonly done: readonly PlayableCase[];
  readonly error: string | null;
}

const nothing: State = { cases: [], notes: [], done: [], error: null };

const groups = [
  { value: '', label: 'Each failure alone' },
  { value: 'pairs', label: 'Two failures in a row: all pairs that differ' },
];

/** `word` says what the next rehearsal tries. */
function useRehearsal(word: string) {
  const [state, setState] = useState(nothing);
  const [isRunning, setRunning] = useState(false);
  useEffect(() => {
    if (!isRunning) return undefined;
    const stopped = new AbortController();
    const { signal } = stopped;
    async function rehearse() {
      setState(nothing);
      const model = await call('GET /v1/cluster/model', {}, { signal });
      const wanted = word === '' ? [] : [word];
      const cases = chooseCases(model, wanted);
      setState({
        ...nothing,
        cases,
        notes: [...existingTrouble(model), ...omissions(model, wanted)],
      });
      const add = (one: PlayableCase) =>
        setState((last) => ({ ...last, done: [...last.done, one] }));
      await rehearseAll(
        model,
        cases.map(({ id }) => id),
        signal,
        add,
      );
    }
    void rehearse()
      .catch(
        ({ message }: Error) => signal.aborted || setState((last) => ({ ...last, error: message })),
      )
      .then(() => signal.aborted || setRunning(false));
    return () => stopped.abort();
  }, [isRunning]);
  return { ...state, isRunning, setRunning };
}

function Playback({ result, text, onBack }: PlayableCase & { onBack: () => void }) {
  const actions = (
    <>
      <a
        class="button"
        download={`${result.id.replaceAll(':', '-')}.yaml`}
        href={`data:text/yaml,${encodeURIComponent(text)}`}
      >
        Export the scenario
      </a>
      <Button onClick={onBack}>All cases</Button>
    </>
  );
  return (
    <Page title="Rehearsal" subtitle={result.title} actions={actions}>
      <Run text={text} />
      <Weaknesses cases={[result]} />
      <VmTable result={result} />
    </Page>
  );
}

export function RehearsalPage() {
  const { data: model } = useResource('GET /v1/cluster/model', once);
  const [choice, choose] = useState(choiceOf(''));
  const { cases, notes, done, error, isRunning, setRunning } = useRehearsal(wordOf(choice));
  // The case is in the address, so that the browser's Back button leads to the results.
  const { path, query, route } = useLocation();
  const shownId = query['case'] ?? null;
  const show = (id: string) => route(`${path}?case=${encodeURIComponent(id)}`);
  const find = (id: string | null) => done.find(({ result }) => result.id === id);
  const shown = find(shownId);
  if (shown !== undefined) return <Playback {...shown} onBack={() => route(path)} />;
  const results = cases.flatMap(({ id }) => find(id)?.result ?? []);
  const count = `${done.length} of ${cases.length} cases`;
  const action = isRunning ? (
    <Button onClick={() => setRunning(false)}>Stop</Button>
  ) : (
    <Button variant="primary" icon={Play} onClick={() => setRunning(true)}>
      Rehearse
    </Button>
  );
  return (
    <Page
      title="Rehearsal"
      subtitle="Tries failures on a simulated copy of this cluster, in your browser. Nothing is changed."
      actions={action}
    >
      {!isRunning && (
        <Card>
          <CaseFields model={model} groups={groups} value={choice} onChange={choose} />
        </Card>
      )}
      {error !== null && <Alert title="The rehearsal failed">{error}</Alert>}
      {notes.map((note) => (
        <Notice key={note} tone="warning" title={note} />
      ))}
      {isRunning && (
        <Progress label="Rehearsal" fraction={done.length / (cases.length || 1)} text={count} />
      )}
      {!isRunning && done.length < cases.length && <Notice title={`Stopped after ${count}`} />}
      {!isRunning && cases.length === 0 && (
        <Card>
          <EmptyState title="See what becomes of each VM when a host, a site or a network fails" />
        </Card>
      )}
      <Weaknesses cases={results} />
      {results.length > 0 && <CaseTable cases={results} onPlay={show} />}
    </Page>
  );
}
