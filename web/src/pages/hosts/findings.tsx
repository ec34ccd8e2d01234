// The answer of `host why`: each finding with its evidence, what happens next, and what a person can do.

import { roughDuration } from '../../../../src/model/text/rough-duration.ts';
import type { HostExplanationReply } from '../../../../src/schema/monitoring/why.ts';
import { AdviceList, Evidence, Notice, Paragraph } from '../../components/states.tsx';
import { formatTime } from '../../format.ts';

export function Findings({ explanation }: { explanation: HostExplanationReply }) {
  return explanation.findings.map(({ reason, text, details, since, next, actions }) => {
    const isPlanned = ['maintenance', 'witness', 'cluster-shutdown', 'shutting-down'].includes(
      reason,
    );
    const isGrave = ['down', 'isolated', 'store-failed', 'device-failed'].includes(reason);
    const tone =
      reason === 'healthy' ? 'good' : isPlanned ? 'info' : isGrave ? 'danger' : 'warning';
    return (
      <Notice key={text} tone={tone} title={text}>
        {since !== null && (
          <p>
            Since {formatTime(since)} ({roughDuration(explanation.at - since)} ago).
          </p>
        )}
        {next !== null && <Paragraph text={next} />}
        <AdviceList actions={actions} />
        {/* The card of its VMs has the details of a dead host, with links. */}
        {reason !== 'down' && <Evidence details={details} />}
      </Notice>
    );
  });
}
