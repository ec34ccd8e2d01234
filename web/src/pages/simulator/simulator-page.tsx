// Runs a scenario in a worker, with the code that the hosts run, and plays it. The real cluster is not involved.

import { Pencil, Play } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { path } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { SelectField, TextAreaField } from '../../components/fields.tsx';
import { Page } from '../../components/page.tsx';
import { Paragraphs, Sentence } from '../../components/states.tsx';
import { descriptionOf } from './description.ts';
import { Run } from './run.tsx';
import { scenarios } from './scenarios.ts';
import './simulator.css';

/** One that is quick to simulate. */
const firstScenario = '3-failover-a-host-dies';
const options = scenarios.map(({ id, name }) => ({ value: id, label: name }));

function Scenario({
  original,
  onChoose,
  id,
}: {
  id: string;
  original: string;
  onChoose: (id: string) => void;
}) {
  const [draft, setDraft] = useState(original);
  const [run, setRun] = useState({ text: original, count: 0 });
  const [isEditing, setEditing] = useState(false);
  useEffect(() => {
    setDraft(original);
    setRun((last) => (last.text === original ? last : { text: original, count: last.count + 1 }));
  }, [original]);
  return (
    <>
      <div class="sim-choice">
        <SelectField label="Scenario" value={id} options={options} onChange={onChoose} />
        <Button icon={Pencil} onClick={() => setEditing(!isEditing)}>
          {isEditing ? 'Hide the file' : 'Edit'}
        </Button>
      </div>
      {isEditing ? (
        <>
          <TextAreaField
            label="Scenario file"
            hint={
              <Sentence text="The format is that of `holdfast sim run`. Changes are not saved." />
            }
            class="mono"
            rows={16}
            wrap="off"
            spellcheck={false}
            value={draft}
            onChange={setDraft}
          />
          <div class="row">
            <Button
              variant="primary"
              icon={Play}
              onClick={() => setRun({ text: draft, count: run.count + 1 })}
            >
              Run
            </Button>
          </div>
        </>
      ) : (
        <div class="sim-description muted">
          <Paragraphs texts={descriptionOf(run.text)} />
        </div>
      )}
      <Run key={run.count} text={run.text} />
    </>
  );
}

export function SimulatorPage() {
  const location = useLocation();
  const find = (id: string | undefined) => scenarios.find((it) => it.id === id);
  const { id = '', text = '' } = find(location.query['scenario']) ?? find(firstScenario) ?? {};
  return (
    <Page
      title="Simulator"
      subtitle="Runs Holdfast's own code on virtual hosts in your browser. Your cluster is not touched."
    >
      <Scenario
        id={id}
        original={text}
        onChoose={(chosen) => location.route(path`/simulator?scenario=${chosen}`, true)}
      />
    </Page>
  );
}
