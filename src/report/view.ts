// A qualification's report in words, tables and plots, from which the text, the HTML page and the web UI are drawn. It is made
// from the report alone, so no name of the legend can get into what is shared.

import { utcText } from '../model/calendar/local-time.ts';
import { steps } from '../model/qualification/steps.ts';
import { roughDuration } from '../model/text/rough-duration.ts';
import type { QualificationReport as Report } from '../schema/cluster/qualification-report.ts';
import { fastVerdict, guestSections } from './guest-sections.ts';
import { hardwareSections } from './hardware-sections.ts';
import { blank, type Section, shown, tableOf } from './section.ts';
import { findingsText, outcomeWords, type Word } from './words.ts';

export const reportTitle = 'Holdfast qualification';

interface View {
  readonly verdict: Word;
  readonly summary: readonly string[];
  readonly findings: readonly {
    readonly title: Word;
    readonly text: string;
    readonly next: string;
  }[];
  readonly sections: readonly Section[];
}

type Step = Report['steps'][number];

const statusWords: Readonly<Record<Step['status'], Word>> = {
  notRun: ['not run', 'neutral'],
  running: ['running', 'info'],
  passed: ['passed', 'good'],
  warning: ['warning', 'warning'],
  failed: ['failed', 'danger'],
  incomplete: ['incomplete', 'warning'],
};

const endings: Partial<Record<Report['outcome'], string>> = {
  incomplete: 'Nothing has failed, but a step has not run in full. Its note says why.',
  interrupted:
    'The daemon that led the run has ended, or an update or a change of the networks has begun. Run the qualification again.',
};

const unasked = {
  harmless: 'Not asked for.',
  disruptive: 'Not asked for (`--disruptive`).',
  power: 'Not asked for (`--pull-power`).',
};

export function viewOf(report: Report): View {
  const { outcome, findings } = report;
  const failures = findings.filter(({ severity }) => severity === 'failed').length;
  const [word, tone] = outcomeWords[outcome];
  const ran = report.steps.filter(({ durationMs }) => durationMs !== null).length;
  const rows = report.steps.map((it) => ({
    Step: steps[it.step].title,
    Result: statusWords[it.status],
    Time: shown(it.durationMs, roughDuration),
    Note: noteOf(it, report) || blank,
  }));
  return {
    verdict: [
      findings.length === 0
        ? word
        : `${word} with ${findingsText({ failures, warnings: findings.length - failures })}`,
      tone,
    ],
    summary: [
      `Started at ${utcText(report.startedAt)}. Ran ${ran} of ${rows.length} steps in ${roughDuration(report.durationMs)}.`,
      endings[outcome],
      fastVerdict(report),
    ].flatMap((text) => text ?? []),
    findings: findings.map(({ code, step, severity, text, next }, index) => ({
      title: [
        `${index + 1}. ${severity === 'failed' ? 'Failure' : 'Warning'}:`,
        statusWords[severity][1],
      ],
      text: code === 'step-failed' ? `${steps[step].title}: ${text}` : text,
      next: `Next: ${next}`,
    })),
    sections: [
      { title: 'Steps', rows },
      ...hardwareSections(report),
      ...guestSections(report),
    ].filter((section) => tableOf(section).head.length > 1),
  };
}

function noteOf({ step, status, wanted, note }: Step, { outcome, findings }: Report): string {
  if (status !== 'notRun') {
    const own = findings.flatMap((it, index) => (it.step === step ? index + 1 : []));
    if (own.length === 0) return note;
    return `${note} See finding${own.length > 1 ? 's' : ''} ${own.slice(0, 8).join(', ')}${own.length > 8 ? ' and more' : ''}.`.trim();
  }
  if (note !== '') return note;
  if (!wanted) return unasked[steps[step].level];
  return outcome === 'running' ? 'Waits for its turn.' : 'The run ended before this step.';
}
