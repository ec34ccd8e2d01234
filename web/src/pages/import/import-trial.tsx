// The trial of an import: its options, its progress, and its outcome with the guest's screen.

import { useState } from 'preact/hooks';
import type { TrialNews } from '../../../../src/schema/import/trial.ts';
import type { VmRequestBody } from '../../../../src/schema/vm/vm-request.ts';
import { path } from '../../api/client.ts';
import { Badge } from '../../components/badge.tsx';
import { Card } from '../../components/card.tsx';
import { NumberField, TextField, useForm } from '../../components/fields.tsx';
import type { Image } from '../../upload/image.ts';
import { tryImport, type Uploaded } from '../../upload/import.ts';

const minuteMs = 60_000;

export function useTrial() {
  const [form, bind] = useForm({ checks: '', wait: '10', hold: '0' });
  const [news, setNews] = useState<TrialNews | null>(null);
  const [isHeld, setHeld] = useState(false);

  /** Resolves when the trial is over. `signal` makes it reject only if there is no outcome yet. */
  async function run(
    { convert, ...vm }: VmRequestBody & { readonly convert: boolean },
    images: ReadonlyMap<string, Image>,
    onUpload: (uploaded: Uploaded | null) => void,
    signal: AbortSignal,
  ): Promise<void> {
    const ports = form.checks.match(/[^\s,]+/g) ?? [];
    const checks = ports.map((port) => port.replace(/^(tcp:)?/, 'tcp:'));
    const timeoutMs = Number(form.wait || 10) * minuteMs;
    const trial = { convert, timeoutMs, holdMs: Number(form.hold) * minuteMs };
    let hasOutcome = false;
    const onNews = (line: TrialNews): void => {
      hasOutcome = 'tried' in line;
      onUpload(null);
      setNews(line);
      setHeld(hasOutcome && trial.holdMs > 0);
    };
    setNews(null);
    try {
      await tryImport({ ...vm, checks, trial }, onNews, images, onUpload, signal);
    } catch (error) {
      if (!hasOutcome) setNews(null);
      if (!hasOutcome || !signal.aborted) throw error;
    } finally {
      setHeld(false);
    }
  }
  return { bind, news, isHeld, run };
}

export function TrialCard({
  bind,
  news,
  isHeld,
  isBusy,
}: ReturnType<typeof useTrial> & { isBusy: boolean }) {
  return (
    <Card stacked title="Try it first">
      <p>
        A trial boots a temporary copy that reaches no network, so the old VM can keep running.
        Leaving this page removes the copy.
      </p>
      <fieldset class="grid fields vm-group" disabled={isBusy}>
        <TextField
          label="Ports that must answer"
          hint="With the guest's static address, such as 192.0.2.10:22. If empty, its agent or a usual port must answer."
          {...bind('checks')}
        />
        <NumberField label="Minutes to wait for an answer" min={1} max={1440} {...bind('wait')} />
        <NumberField
          label="Minutes to keep the copy"
          hint="To use its console."
          min={0}
          max={1440}
          {...bind('hold')}
        />
      </fieldset>
      <div role="status">
        {news && ('tried' in news ? <Outcome {...news} isHeld={isHeld} /> : `${news.progress}…`)}
      </div>
    </Card>
  );
}

function Outcome({
  tried,
  png,
  isHeld,
}: Extract<TrialNews, { tried: unknown }> & { isHeld: boolean }) {
  const { error, notes, copy } = tried;
  return (
    <div class="grid">
      <div class="stack">
        <p>
          <Badge tone={error ? 'danger' : 'good'}>{error ? 'Failed' : 'Passed'}</Badge>{' '}
          {error && `${error.message}. ${error.todo}`}
        </p>
        <ul class="import-limits">
          {notes.map((note) => (
            <li key={note}>{note}.</li>
          ))}
        </ul>
        {isHeld && (
          <a href={path`/vms/${copy}/screen`} target="_blank" rel="noreferrer">
            Open the screen of {copy} in a new tab
          </a>
        )}
      </div>
      {png && (
        <img class="trial-screen" alt="The guest's screen" src={`data:image/png;base64,${png}`} />
      )}
    </div>
  );
}
