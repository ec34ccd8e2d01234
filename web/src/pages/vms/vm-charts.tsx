// Charts of a VM's recent CPU, memory, disk and network load.

import 'uplot/dist/uPlot.min.css';
import { useEffect, useRef } from 'preact/hooks';
import UPlot from 'uplot';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { VmStatsReply } from '../../../../src/schema/monitoring/stats.ts';
import { useResource } from '../../api/resource.ts';
import { isDark } from '../../app/theme.ts';
import { Card } from '../../components/card.tsx';
import { Loaded } from '../../components/states.tsx';
import { formatTime } from '../../format.ts';

type Sample = VmStatsReply['samples'][number];

interface Kind {
  readonly title: string;
  readonly series: readonly (readonly [label: string, key: keyof Sample])[];
  readonly format: (value: number) => string;
  /** The axis reaches at least this, so that an idle guest draws no mountains. */
  readonly leastMax: number;
  /** The distances that the axis may have between its lines. */
  readonly steps: number[];
}

const height = 150;
const rate = {
  format: (value: number) => `${roundSize(Math.round(value))}/s`,
  leastMax: 4096,
  steps: Array.from({ length: 40 }, (_, power) => 2 ** power),
};
const kinds: readonly Kind[] = [
  {
    title: 'CPU',
    series: [['Used', 'cpuPercent']],
    format: (value) => `${Math.round(value)}%`,
    leastMax: 100,
    steps: [25, 50, 100],
  },
  {
    title: 'Disk',
    series: [
      ['Read', 'diskReadBytesPerSecond'],
      ['Write', 'diskWriteBytesPerSecond'],
    ],
    ...rate,
  },
  {
    title: 'Network',
    series: [
      ['In', 'networkReceiveBytesPerSecond'],
      ['Out', 'networkTransmitBytesPerSecond'],
    ],
    ...rate,
  },
];

/** Only a guest with a balloon device reports this. */
const memory: Kind = {
  ...rate,
  title: 'Memory',
  series: [
    ['Used', 'memoryUsedBytes'],
    ['Total', 'memoryTotalBytes'],
  ],
  format: roundSize,
};

function optionsOf({ series, format, leastMax, steps }: Kind, width: number): UPlot.Options {
  const token = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(name);
  const axis = {
    stroke: token('--text-muted'),
    ticks: { show: false },
    grid: { stroke: token('--border'), width: 1 },
  };
  const clock = new Intl.DateTimeFormat(undefined, { timeStyle: 'short' });
  return {
    width,
    height,
    ms: 1,
    cursor: { drag: { x: false }, y: false },
    scales: {
      x: { range: (_plot, min, max) => [Math.min(min, max - 300_000), max] },
      y: { range: (_plot, _min, max) => [0, Math.max(leastMax, max ?? 0)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 80,
        values: (_plot, ticks) => ticks.map((at) => clock.format(at)),
      },
      { ...axis, size: 78, incrs: steps, values: (_plot, ticks) => ticks.map(format) },
    ],
    series: [
      { label: 'Time', value: (_plot, at) => (at === null ? '–' : formatTime(at)) },
      ...series.map(([label], index): UPlot.Series => {
        const stroke = token(`--series-${index + 1}`);
        return {
          label,
          stroke,
          fill: `${stroke}22`,
          width: 2,
          points: { size: 4, fill: stroke },
          value: (_plot, value) => (value === null ? '–' : format(value)),
        };
      }),
    ],
  };
}

function Chart({ kind, samples }: { kind: Kind; samples: readonly Sample[] }) {
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | null>(null);
  useEffect(() => {
    const box = element.current as HTMLElement;
    const own = new UPlot(
      optionsOf(kind, box.clientWidth),
      [[], ...kind.series.map(() => [])],
      box,
    );
    const observer = new ResizeObserver(() => own.setSize({ width: box.clientWidth, height }));
    observer.observe(box);
    plot.current = own;
    return () => {
      observer.disconnect();
      own.destroy();
    };
  }, [kind, isDark.value]);
  useEffect(() => {
    plot.current?.setData([
      samples.map(({ at }) => at),
      ...kind.series.map(([, key]) => samples.map((sample) => sample[key] ?? null)),
    ]);
  }, [kind, samples, isDark.value]);
  const now = kind.series.flatMap(([label, key]) => {
    const value = samples.at(-1)?.[key] ?? null;
    return value === null ? [] : [`${label} ${kind.format(value)}`];
  });
  return (
    <Card title={kind.title} actions={<span class="muted">{now.join(' · ') || 'No data'}</span>}>
      <div ref={element} class="chart" role="img" aria-label={`${kind.title} load over time`} />
    </Card>
  );
}

export function VmCharts({ vm }: { vm: string }) {
  const stats = useResource('GET /v1/vms/:vm/stats', { vm, everyMs: 5000, when: () => false });
  return (
    <Loaded resource={stats}>
      {({ samples }) => (
        <div class="grid charts">
          {kinds.map((kind) => (
            <Chart key={kind.title} kind={kind} samples={samples} />
          ))}
          {samples.some(({ memoryUsedBytes }) => memoryUsedBytes !== undefined) && (
            <Chart kind={memory} samples={samples} />
          )}
        </div>
      )}
    </Loaded>
  );
}
