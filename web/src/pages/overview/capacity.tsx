// What the hosts have, how much of it the VMs take, and when storage will be full.

import { reserveText } from '../../../../src/model/ha/capacity.ts';
import { trendOf } from '../../../../src/model/monitoring/forecast-text.ts';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import type { ClusterReply } from '../../../../src/schema/cluster/cluster.ts';
import type { ClusterCapacity } from '../../../../src/schema/cluster/space.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Card } from '../../components/card.tsx';
import { Progress } from '../../components/progress.tsx';
import { Usage } from '../../components/usage.tsx';
import { plural } from '../../format.ts';

function Reserve() {
  const admission = useResource('GET /v1/cluster/admission', {
    everyMs: 60_000,
    when: ({ type }) => /^(admission|host)\./.test(type),
  }).data;
  if (admission === undefined) return null;
  const { reserve, problem } = admission;
  return (
    <p>
      <a href="/settings/ha">Admission control</a>{' '}
      {reserve ? `keeps memory for ${reserveText(reserve)}` : 'is off'}
      {problem === null ? '.' : `, but ${problem}.`}
    </p>
  );
}

function Forecast({ storage }: Pick<ClusterCapacity, 'storage'>) {
  const { fullest } = storage;
  if (fullest === null) return null;
  const { headline, detail, isUrgent } = trendOf(storage);
  const percentOf = ({ usedBytes, totalBytes }: typeof fullest | typeof storage) =>
    Math.floor((100 * usedBytes) / Math.max(1, totalBytes));
  return (
    <>
      <p>
        <strong class={isUrgent ? 'tone-warning capacity-soon' : undefined}>
          {capitalised(headline)}
        </strong>
        {detail === null ? '.' : `: ${detail}.`}
      </p>
      {percentOf(fullest) > percentOf(storage) && (
        <p>
          The fullest device is {fullest.device} of{' '}
          <a href={path`/hosts/${fullest.host}`}>{fullest.host}</a> ({percentOf(fullest)}%).
        </p>
      )}
    </>
  );
}

export function Capacity({ status: { capacity } }: { status: ClusterReply }) {
  if (capacity === undefined) return null;
  const { memory, cpus, storage } = capacity;
  return (
    <Card title="Capacity">
      <dl class="capacity">
        <div>
          <dt>Storage</dt>
          <dd>
            <Usage
              label="Used space on devices"
              usedBytes={storage.usedBytes}
              totalBytes={storage.totalBytes}
            />
            <Forecast storage={storage} />
            <p>
              <a href="/storage/usage">Largest VMs</a>
            </p>
          </dd>
        </div>
        <div>
          <dt>Memory</dt>
          <dd>
            <Usage label="Memory of VMs" {...memory} />
            <Reserve />
          </dd>
        </div>
        <div>
          <dt>CPU</dt>
          <dd>
            <Progress
              label="vCPUs of VMs"
              fraction={cpus.used / cpus.total}
              text={`${plural(cpus.used, 'vCPU')} on ${plural(cpus.total, 'CPU')}`}
            />
            <p>
              <a href="/load">Busiest and slowest VMs</a>
            </p>
          </dd>
        </div>
      </dl>
    </Card>
  );
}
