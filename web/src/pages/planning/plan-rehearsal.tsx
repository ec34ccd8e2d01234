// Rehearses failures of a planned cluster, one case at a time, and plays any of them.

import { useEffect, useState } from 'preact/hooks';
import { isQuick, withoutCures, worstCase } from '../../../../src/planning/rehearsal.ts';
import type { ClusterModel } from '../../../../src/schema/cluster/model.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { Progress } from '../../components/progress.tsx';
import { Alert } from '../../components/states.tsx';
import { CaseFields, choiceOf, wordOf } from '../rehearsal/case-fields.tsx';
import { rehearseOne } from '../rehearsal/pool.ts';
import { CaseTable, Weaknesses } from '../rehearsal/results.tsx';
import type { PlayableCase } from '../rehearsal/simulation/recording.ts';
import { Run } from '../rehearsal/simulation/run.tsx';

export function PlanRehearsal({ model }: { model: ClusterModel }) {
  const [choice, choose] = useState(choiceOf(worstCase(model)));
  const chosen = wordOf(choice);
  const [running, setRunning] = useState(isQuick(model) ? chosen : null);
  const [done, setDone] = useState<Readonly<Record<string, PlayableCase>>>({});
  const [error, setError] = useState<string | null>(null);
  const [shownId, show] = useState('');
  useEffect(() => {
    if (running === null) return undefined;
    const stopped = new AbortController();
    const { signal } = stopped;
    setError(null);
    void rehearseOne(model, running, signal)
      .then(
        (one) => setDone((last) => ({ ...last, [one.result.id]: one })),
        ({ message }: Error) => signal.aborted || setError(message),
      )
      .then(() => signal.aborted || setRunning(null));
    return () => stopped.abort();
  }, [model, running]);
  const results = Object.values(done).map(({ result }) => withoutCures(result));
  const shown = done[shownId];
  const action = (
    <Button onClick={() => setRunning(running ? null : chosen)}>
      {running ? 'Stop' : 'Rehearse'}
    </Button>
  );
  return (
    <>
      <Card stacked title="Rehearsal" actions={action}>
        <CaseFields
          model={model}
          hint={!isQuick(model) && 'Rehearsing so large a cluster can take many minutes.'}
          value={choice}
          onChange={choose}
        />
        {running && <Progress label="Rehearsal" fraction={null} text={`Rehearsing ${running}`} />}
      </Card>
      {error !== null && <Alert title="The rehearsal failed">{error}</Alert>}
      {results.length > 0 && <CaseTable cases={results} onPlay={show} />}
      <Weaknesses cases={results} />
      {shown && <Run key={shownId} text={shown.text} />}
    </>
  );
}
