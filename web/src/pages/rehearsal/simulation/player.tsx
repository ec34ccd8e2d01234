// Plays a recording on the cluster picture, with a time slider, the log and the scenario's checks.

import { CircleCheck, CircleX, Pause, Play, SkipBack, SkipForward } from 'lucide-preact';
import { useEffect, useLayoutEffect, useMemo, useRef, useState } from 'preact/hooks';
import { Badge } from '../../../components/badge.tsx';
import { Button } from '../../../components/button.tsx';
import { Card } from '../../../components/card.tsx';
import { ClusterPicture } from '../../../picture/cluster-picture.tsx';
import { vmsByHost } from '../../../picture/scene.ts';
import { advanced, countUntil, nextChange, previousChange } from './playback.ts';
import type { Recording } from './recording.ts';

const speeds = [1, 2, 4, 8, 16, 64];
/** At the first speed, a playback takes at most about this long. */
const playMs = 30_000;
const tickMs = 80;
const maxShownLines = 200;

const seconds = (ms: number, digits = 1) => `${(ms / 1000).toFixed(digits)} s`;

function Log({ log, count }: { log: Recording['log']; count: number }) {
  const box = useRef<HTMLDivElement>(null);
  useLayoutEffect(() => box.current?.scrollTo(0, box.current.scrollHeight), [count]);
  const from = Math.max(0, count - maxShownLines);
  return (
    <Card flush title="Log">
      <div ref={box} class="sim-scroll sim-log mono" role="group" aria-label="Log" tabIndex={0}>
        {from > 0 && <p class="muted">Move the slider back for {from} earlier lines.</p>}
        {log.slice(from, count).map(({ atMs, source, text }, index) => (
          <div key={from + index} data-step={source === 'world'}>
            <span class="muted">{seconds(atMs, 3)}</span>
            <span class="muted">{source}</span>
            <span>{text}</span>
          </div>
        ))}
        {count === 0 && <p class="muted">Nothing has happened yet.</p>}
      </div>
    </Card>
  );
}

function Checks({ result }: { result: Recording['result'] }) {
  const broken = result.invariants
    .filter(({ violations }) => violations > 0)
    .map(({ name }) => name);
  const invariants = {
    check: `All ${result.invariants.length} safety invariants hold`,
    ok: broken.length === 0,
    saw: `violations of ${broken.join(', ')}`,
  };
  const verdict = (
    <Badge tone={result.ok ? 'good' : 'danger'}>{result.ok ? 'Passed' : 'Failed'}</Badge>
  );
  return (
    <Card flush title="Checks" actions={verdict}>
      <ul class="sim-scroll sim-checks" aria-label="Checks" tabIndex={0}>
        {[invariants, ...result.checks].map(({ check, ok, saw }, index) => {
          const Icon = ok ? CircleCheck : CircleX;
          return (
            <li key={index} class={ok ? 'tone-good' : 'tone-danger'}>
              <Icon size={16} role="img" aria-label={ok ? 'Passed' : 'Failed'} />
              <span>
                {check}
                {!ok && <span class="muted"> (saw {saw})</span>}
              </span>
            </li>
          );
        })}
      </ul>
    </Card>
  );
}

function usePlayback(endMs: number) {
  const [atMs, setAtMs] = useState(0);
  const [speed, setSpeed] = useState(speeds.find((it) => it * playMs >= endMs) ?? 64);
  const [wantsToPlay, setPlaying] = useState(!matchMedia('(prefers-reduced-motion)').matches);
  const isPlaying = wantsToPlay && atMs < endMs;
  useEffect(() => {
    if (!isPlaying) return undefined;
    let last = performance.now();
    const timer = setInterval(() => {
      const elapsedMs = performance.now() - last;
      last += elapsedMs;
      if (!document.hidden) setAtMs((at) => advanced(at, elapsedMs, speed, endMs));
    }, tickMs);
    return () => clearInterval(timer);
  }, [isPlaying, speed, endMs]);
  const seek = (toMs: number) => {
    setPlaying(false);
    setAtMs(toMs);
  };
  const toggle = () => {
    if (atMs >= endMs) setAtMs(0);
    setPlaying(!isPlaying);
  };
  return { atMs, isPlaying, speed, setSpeed, seek, toggle };
}

function LastSteps({ steps, atMs }: { steps: Recording['steps']; atMs: number }) {
  const lastStepMs = steps[countUntil(steps, atMs) - 1]?.atMs;
  const lastSteps = steps.filter((step) => step.atMs === lastStepMs).map(({ text }) => text);
  return (
    <p class="sim-step">
      {lastStepMs === undefined ? (
        <span class="muted">The cluster is set up.</span>
      ) : (
        <>
          <span class="muted">At {seconds(lastStepMs)}:</span> {lastSteps.join('; ')}
        </>
      )}
    </p>
  );
}

export function Player({ recording: { frames, log, steps, result } }: { recording: Recording }) {
  const endMs = result.simulatedMs;
  const { atMs, isPlaying, speed, setSpeed, seek, toggle } = usePlayback(endMs);

  const minVms = useMemo(
    () =>
      Math.max(
        0,
        ...frames.map(({ scene }) =>
          Math.max(0, ...[...vmsByHost(scene).values()].map((it) => it.length)),
        ),
      ),
    [frames],
  );
  const frame = frames[countUntil(frames, atMs) - 1];
  const lineCount = countUntil(log, atMs);
  // The clock ticks often, and these change rarely.
  const picture = useMemo(
    () => frame && <ClusterPicture scene={frame.scene} minVms={minVms} />,
    [frame, minVms],
  );
  const lines = useMemo(() => <Log log={log} count={lineCount} />, [log, lineCount]);
  const checks = useMemo(() => <Checks result={result} />, [result]);

  return (
    <>
      <Card flush>
        <div class="row sim-controls">
          <Button
            icon={SkipBack}
            label="Previous change"
            onClick={() => seek(previousChange(frames, atMs))}
          />
          <Button
            variant="primary"
            icon={isPlaying ? Pause : Play}
            label={isPlaying ? 'Pause' : 'Play'}
            onClick={toggle}
          />
          <Button
            icon={SkipForward}
            label="Next change"
            onClick={() => seek(nextChange(frames, atMs, endMs))}
          />
          <div class="sim-slider">
            <input
              type="range"
              aria-label="Time"
              aria-valuetext={seconds(atMs)}
              min={0}
              max={endMs}
              step={100}
              value={atMs}
              onInput={(event) => seek(event.currentTarget.valueAsNumber)}
            />
            <div aria-hidden="true">
              {steps.map((step, index) => (
                <i
                  key={index}
                  title={step.text}
                  style={{ left: `${(100 * step.atMs) / endMs}%` }}
                />
              ))}
            </div>
          </div>
          <span class="sim-clock">
            <strong>{seconds(atMs)}</strong> <span class="muted">/ {seconds(endMs, 0)}</span>
          </span>
          <select
            aria-label="Speed"
            value={speed}
            onChange={(event) => setSpeed(Number(event.currentTarget.value))}
          >
            {speeds.map((it) => (
              <option key={it} value={it}>
                {it}×
              </option>
            ))}
          </select>
          <LastSteps steps={steps} atMs={atMs} />
        </div>
        {picture}
      </Card>
      <div class="sim-columns">
        {lines}
        {checks}
      </div>
    </>
  );
}
