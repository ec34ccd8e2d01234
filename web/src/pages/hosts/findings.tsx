// The answer of `host why`: each finding with its evidence, what happens next, and what a person can do.

import type { HostExplanationReply } from '../../../../src/schema/monitoring/why.ts';
import { AdviceList, Evidence, Notice, Paragraph } from '../../components/states.tsx';
import { formatTime } from '../../format.ts';

export function Findings({ explanation }: { explanation: HostExplanationReply }) {
  return explanation.findings.map(({ reason, text, details, since, next, actions }) => {
    const isPlanned = ['maintenance', 'witness', 'cluster-shutdown', 'shutting-down'].includes(
      reason,
    );
    const tone = reason === 'healthy' ? 'good' : isPlanned ? 'info' : 'warning';
    return (
      <Notice key={text} tone={tone} title={text}>
        {since !== null && <p>Since {formatTime(since)}.</p>}
        {next !== null && <Paragraph text={next} />}
        <AdviceList actions={actions} />
        <Evidence details={details} />
      </Notice>
    );
  });
}
