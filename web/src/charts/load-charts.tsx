// The charts of a VM or a host, and the choice of their range, which holds for all pages.

import { namesText } from '../../../src/model/text/names-text.ts';
import './charts.css';
import { signal } from '@preact/signals';
import {
  type LoadRange,
  loadRangeNames,
  loadRanges,
} from '../../../src/model/monitoring/load-ranges.ts';
import type { VmStatsReply } from '../../../src/schema/monitoring/stats.ts';
import { type Resource, useResource } from '../api/resource.ts';
import { Loaded } from '../components/states.tsx';
import { Chart, kindsFor } from './chart.tsx';

const labels: Readonly<Record<LoadRange, string>> = { hour: 'Hour', day: 'Day', month: 'Month' };
const range = signal<LoadRange>('hour');

const polling = () => ({
  query: { range: range.value },
  everyMs: Math.min(60_000, loadRanges[range.value].intervalMs),
  when: () => false,
});

function Charts(props: {
  title: string;
  stats: Resource<Pick<VmStatsReply, 'samples' | 'unreachable'>>;
  isOff: boolean;
}) {
  const unreachable = props.stats.data?.unreachable ?? [];
  return (
    <>
      <div class="row chart-ranges" role="group" aria-label="Range of the charts">
        <h2>{props.title}</h2>
        {unreachable.length > 0 && (
          <small class="muted">
            No answer from {namesText(unreachable)}, so data may be missing
          </small>
        )}
        {loadRangeNames.map((name) => (
          <button
            key={name}
            type="button"
            class="button"
            aria-pressed={name === range.value}
            onClick={() => {
              range.value = name;
            }}
          >
            {labels[name]}
          </button>
        ))}
      </div>
      <Loaded resource={props.stats}>
        {({ samples }) =>
          props.isOff && samples.length === 0 ? (
            <p class="muted">Nothing was measured in the last {range.value}.</p>
          ) : (
            <div class="grid charts">
              {kindsFor(samples).map((kind) => (
                <Chart
                  key={kind.title}
                  kind={kind}
                  range={range.value}
                  samples={samples}
                  isOff={props.isOff}
                />
              ))}
            </div>
          )
        }
      </Loaded>
    </>
  );
}

export function VmCharts({ vm, isOff }: { vm: string; isOff: boolean }) {
  const stats = useResource('GET /v1/vms/:vm/stats', { vm, ...polling() });
  return <Charts title="Load" stats={stats} isOff={isOff} />;
}

export function HostCharts({ host }: { host: string }) {
  const stats = useResource('GET /v1/hosts/:host/stats', { host, ...polling() });
  return <Charts title="Load of the whole machine" stats={stats} isOff={false} />;
}
