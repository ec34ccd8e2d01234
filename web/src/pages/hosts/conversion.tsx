// The progress of the conversion of disks that follows an upgrade. It is shown only while disks are left.

import { conversionText } from '../../../../src/model/text/conversion-text.ts';
import { useResource } from '../../api/resource.ts';
import { Card } from '../../components/card.tsx';
import { Progress } from '../../components/progress.tsx';
import { Advice, Notice } from '../../components/states.tsx';

const pollMs = 5000;

export function Conversion() {
  const conversion = useResource('GET /v1/cluster/upgrade', { everyMs: pollMs }).data?.conversion;
  if (conversion === undefined || conversion.disksLeft === 0) return null;
  const { disksConverted, disksLeft, obstacles } = conversion;
  return (
    <Card stacked title="Conversion of disks">
      <p class="muted">
        Disks from before the upgrade get the new format of replicas, while their guests run.
      </p>
      <Progress
        label="Converted disks"
        fraction={disksConverted / (disksConverted + disksLeft)}
        text={conversionText(conversion)}
      />
      {obstacles.map(({ reason, text, fix, actions }) => (
        <Notice key={text} tone={reason === 'resyncing' ? 'info' : 'warning'} title={text}>
          <Advice text={fix} actions={actions} />
        </Notice>
      ))}
    </Card>
  );
}
