// The answer of `vm why`: one sentence, then what happens next and what a person can do. The evidence is folded.

import { freshAdvice } from '../../../../src/model/monitoring/explanation.ts';
import { safetyWord, stateWord, tones } from '../../../../src/model/vm/vm-words.ts';
import type { VmExplanationReply } from '../../../../src/schema/monitoring/why.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import type { Tone } from '../../components/badge.tsx';
import { Card } from '../../components/card.tsx';
import { AdviceList, Evidence, Notice, Sentence } from '../../components/states.tsx';
import { formatTime } from '../../format.ts';

/** That of the graver of the VM's two words. The answer also knows of risks that have no word, such as a dead uplink. */
function toneOf(vm: VmReply, { state, findings }: VmExplanationReply): Tone {
  const hasRisk = findings.some(({ reason }) => !harmless.includes(reason));
  const own = state === 'running' && hasRisk ? 'warning' : 'good';
  const ranks = [stateWord(vm)[1], safetyWord(vm)[1], own] as const;
  const tone = tones[Math.max(...ranks.map((it) => tones.indexOf(it)))] ?? 'info';
  return tone === 'neutral' ? 'info' : tone;
}

const harmless = ['running', 'unprotected', 'protection-pending', 'basic-cpu', 'service-starting'];

export function WhySummary({ vm, why }: { vm: VmReply; why: VmExplanationReply }) {
  return (
    <Notice tone={toneOf(vm, why)} title={why.summary}>
      {why.view.limitation}
    </Notice>
  );
}

export function WhyFindings({ why }: { why: VmExplanationReply }) {
  const findings = why.findings.filter(
    ({ reason, details, actions, next }, index) =>
      (index > 0 && reason !== 'running') || details.length + actions.length > 0 || next !== null,
  );
  if (findings.length === 0) return null;
  return (
    <Card stacked title="What happens next, and what you can do">
      {findings.map(({ text, details, since, next }, index) => (
        <div key={text} class="finding">
          {text !== why.summary && <strong>{text}</strong>}
          {(since !== null || next !== null) && (
            <p>
              {since !== null && <span class="muted">Since {formatTime(since)}. </span>}
              {next !== null && <Sentence text={next} />}
            </p>
          )}
          <AdviceList actions={freshAdvice(findings, index)} />
          <Evidence details={details} />
        </div>
      ))}
    </Card>
  );
}
