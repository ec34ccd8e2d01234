// The batches of this user, with each VM's result. A batch is a task of the cluster, and the browser remembers its id until the user
// closes its card, so the card returns in a new tab.

import { signal } from '@preact/signals';
import { Undo2 } from 'lucide-preact';
import { useEffect, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { hasTaskEnded } from '../../../../../src/model/operations/task.ts';
import { sentence } from '../../../../../src/model/text/sentence.ts';
import { type StepState, stepsText } from '../../../../../src/model/vm/batch.ts';
import type { BatchStep } from '../../../../../src/schema/tasks.ts';
import type { BatchRequest } from '../../../../../src/schema/vm/batches.ts';
import { call, ownChanges, path } from '../../../api/client.ts';
import { useResource } from '../../../api/resource.ts';
import { session } from '../../../api/session.ts';
import { badge, type Word } from '../../../components/badge.tsx';
import { Button } from '../../../components/button.tsx';
import { Card } from '../../../components/card.tsx';
import { Advice, Sentence } from '../../../components/states.tsx';
import { type Column, TableCard } from '../../../components/table.tsx';
import { CancelTask } from '../../../components/task-state.tsx';

const pollMs = 1000;

/** In the order of the table. */
const words: Readonly<Record<StepState, Word>> = {
  failed: ['Failed', 'danger'],
  running: ['In progress', 'info'],
  queued: ['Queued', 'neutral'],
  cancelled: ['Cancelled', 'neutral'],
  succeeded: ['Succeeded', 'good'],
  skipped: ['Skipped', 'neutral'],
};

const storageKey = () => `holdfast.batches.${session.value?.user}`;
const remembered = (): string[] => localStorage.getItem(storageKey())?.match(/\S+/g) ?? [];
/** Counts the changes of what is remembered. */
const changes = signal(0);
/** A new batch replaces the cards of these. */
const ended = new Set<string>();

function remember(ids: readonly string[]): void {
  localStorage.setItem(storageKey(), ids.join(' '));
  changes.value++;
}

export async function startBatch(body: BatchRequest): Promise<void> {
  const { id } = await call('POST /v1/batches', { body });
  remember([id, ...remembered().filter((other) => !ended.has(other))]);
}

const columns: readonly Column<BatchStep>[] = [
  { header: 'VM', width: '20%', cell: ({ name }) => <a href={path`/vms/${name}`}>{name}</a> },
  { header: 'Result', width: '140px', cell: ({ state }) => badge(words[state]) },
  {
    header: 'Details',
    cell: ({ text, warning, error }) => (
      <>
        <Sentence
          text={error ? sentence(error.message) : [text, warning].filter(Boolean).join('. ')}
        />{' '}
        {error && <Advice text={error.todo} actions={error.actions} />}
      </>
    ),
  },
];

interface BatchProps {
  readonly onSelect: (ids: ReadonlySet<string>) => void;
}

function BatchCard({ id, onSelect, onClose }: BatchProps & { id: string; onClose: () => void }) {
  const [everyMs, setEveryMs] = useState(pollMs);
  const { data: task, error } = useResource('GET /v1/tasks/:id', {
    id,
    everyMs,
    when: () => false,
  });
  const isOver = task ? hasTaskEnded(task) : error?.status === 404;
  useEffect(() => {
    if (!isOver) return;
    ended.add(id);
    setEveryMs(Infinity);
    ownChanges.value++;
  }, [isOver, id]);
  const close = <Button onClick={onClose}>Close</Button>;
  if (error !== undefined && (task === undefined || !isOver)) {
    return (
      <Card title={`${task?.title ?? 'Batch'}: the results are not known`} actions={close}>
        <Sentence text={sentence(error.message)} /> A batch ends with the daemon of its host, which
        keeps the results for a day at most.
      </Card>
    );
  }
  if (task === undefined) return null;
  const { steps = [], title } = task;
  const failed = steps.filter(({ state }) => state === 'failed').map(({ vm }) => vm);
  const kept = steps.flatMap(({ result }) => result?.['binItem'] ?? []);
  const undo = () => startBatch({ action: 'restore', vms: kept });
  const actions = (
    <>
      {isOver && kept.length > 0 && (
        <Button icon={Undo2} needs="POST /v1/recycle-bin/:item/restore" onClick={undo}>
          Undo
        </Button>
      )}
      {failed.length > 0 && (
        <Button onClick={() => onSelect(new Set(failed))}>Select the failed</Button>
      )}
      <CancelTask task={task} />
      {isOver ? close : <span class="spinner" />}
    </>
  );
  return (
    <div class="vm-batch">
      <TableCard
        title={`${title}: ${stepsText(steps)}`}
        actions={actions}
        label={`Results: ${title}`}
        columns={columns}
        rows={Object.keys(words).flatMap((state) => steps.filter((step) => step.state === state))}
        rowKey={({ vm }) => vm}
      />
    </div>
  );
}

/** The page of tasks links to any batch, by `?batch=ID`. */
export function Batches({ onSelect }: BatchProps) {
  const { query, route } = useLocation();
  const linked = query['batch'];
  void changes.value;
  function close(id: string): void {
    remember(remembered().filter((other) => other !== id));
    if (id === linked) route('/vms', true);
  }
  return [...new Set([...remembered(), ...(linked ? [linked] : [])])].map((id) => (
    <BatchCard key={id} id={id} onSelect={onSelect} onClose={() => close(id)} />
  ));
}
