// One chart of CPU, memory, disk or network load over time.

import 'uplot/dist/uPlot.min.css';
import { useEffect, useRef } from 'preact/hooks';
import UPlot from 'uplot';
import { latencyText } from '../../../src/model/monitoring/busiest.ts';
import { type LoadRange, loadRanges } from '../../../src/model/monitoring/load-ranges.ts';
import { roundSize } from '../../../src/model/quantities.ts';
import type { LoadSample } from '../../../src/schema/monitoring/stats.ts';
import { isDark } from '../app/theme.ts';
import { Card } from '../components/card.tsx';
import { formatTime } from '../format.ts';

interface Kind {
  readonly title: string;
  readonly series: readonly (readonly [label: string, key: keyof LoadSample])[];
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
  steps: Array.from({ length: 46 }, (_, power) => 2 ** power),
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

/** A guest reports this only through a balloon device. */
const memory: Kind = {
  ...rate,
  title: 'Memory',
  series: [
    ['Used', 'memoryUsedBytes'],
    ['Total', 'memoryTotalBytes'],
  ],
  format: roundSize,
};

const decimalSteps = [0.1, 1, 10, 100, 1000, 10_000, 100_000].flatMap((it) => [it, 2 * it, 5 * it]);

/** Only a VM has these. */
const diskKinds: readonly Kind[] = [
  {
    title: 'Disk latency',
    series: [
      ['Read', 'diskReadLatencyMs'],
      ['Write', 'diskWriteLatencyMs'],
      ['Flush', 'diskFlushLatencyMs'],
    ],
    format: latencyText,
    leastMax: 2,
    steps: decimalSteps,
  },
  {
    title: 'IOPS',
    series: [['Reads and writes', 'diskIops']],
    format: (value) => `${Math.round(value)}`,
    leastMax: 10,
    steps: decimalSteps,
  },
];

export function kindsFor(samples: readonly LoadSample[]): readonly Kind[] {
  const isMeasured = ({ series }: Kind) =>
    samples.some((sample) => series.some(([, key]) => sample[key] !== undefined));
  return [...kinds, ...[...diskKinds, memory].filter(isMeasured)];
}

/** An empty sample breaks the line where nothing was measured. */
function dataOf(
  { series }: Kind,
  range: LoadRange,
  samples: readonly LoadSample[],
): UPlot.AlignedData {
  const points = samples.flatMap((sample, index): (Partial<LoadSample> & { at: number })[] => {
    const isAfterGap =
      sample.at - (samples[index - 1]?.at ?? sample.at) > 2 * loadRanges[range].intervalMs;
    return isAfterGap ? [{ at: sample.at - 1 }, sample] : [sample];
  });
  return [
    points.map(({ at }) => at),
    ...series.map(([, key]) => points.map((point) => point[key] ?? null)),
  ];
}

/** The points that no line would show: the last one, and those between two gaps. */
function lonePoints(plot: UPlot, series: number): number[] {
  const values = Array.from(plot.data[series] ?? [], (value) => value ?? null);
  const has = (index: number) => (values[index] ?? null) !== null;
  return [...values.keys()].filter(
    (index) => has(index) && (index === values.length - 1 || !(has(index - 1) || has(index + 1))),
  );
}

/** The hour of a guest that has just started is stretched, down to 5 minutes. */
function periodOf(range: LoadRange, times: readonly number[]): [number, number] {
  const end = Math.max(Date.now(), times.at(-1) ?? 0);
  if (range === 'hour') return [Math.min(times[0] ?? end, end - 300_000), end];
  return [end - loadRanges[range].spanMs, end];
}

function optionsOf(
  { series, format, leastMax, steps }: Kind,
  range: LoadRange,
  width: number,
): UPlot.Options {
  const token = (name: string) => getComputedStyle(document.documentElement).getPropertyValue(name);
  const axis = {
    stroke: token('--text-muted'),
    ticks: { show: false },
    grid: { stroke: token('--border'), width: 1 },
  };
  const clock = new Intl.DateTimeFormat(
    undefined,
    range === 'month' ? { month: 'short', day: 'numeric' } : { timeStyle: 'short' },
  );
  return {
    width,
    height,
    ms: 1,
    cursor: { drag: { x: false }, y: false },
    scales: {
      x: { range: (plot) => periodOf(range, Array.from(plot.data[0])) },
      y: { range: (_plot, _min, max) => [0, Math.max(leastMax, max ?? 0)] },
    },
    axes: [
      {
        ...axis,
        size: 26,
        space: 64,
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
          width: 1.5,
          points: { show: false, filter: lonePoints, size: 4, fill: stroke },
          value: (_plot, value) => (value === null ? '–' : format(value)),
        };
      }),
    ],
  };
}

/** The arrow keys do what the pointer does over the plot, and Enter what a click on the legend does. */
function addKeys(plot: UPlot, label: string): void {
  const area = plot.over.parentElement as HTMLElement;
  Object.assign(area, { tabIndex: 0, role: 'img', ariaLabel: label });
  area.onblur = () => plot.setCursor({ left: -10, top: -10 });
  area.onkeydown = (event) => {
    const times = plot.data[0];
    const at = plot.cursor.idx ?? times.length;
    const steps = { ArrowLeft: at - 1, ArrowRight: at + 1, Home: 0, End: Infinity };
    if (!(event.key in steps) || event.altKey) return;
    event.preventDefault();
    const index = Math.max(0, Math.min(steps[event.key as keyof typeof steps], times.length - 1));
    plot.setCursor({ left: Math.max(0, plot.valToPos(times[index] ?? 0, 'x')), top: 0 });
  };
  for (const name of plot.root.querySelectorAll<HTMLElement>('.u-series + .u-series th')) {
    Object.assign(name, { tabIndex: 0, role: 'button' });
    name.onkeydown = (event) => {
      if (event.key !== 'Enter' && event.key !== ' ') return;
      event.preventDefault();
      name.click();
    };
  }
}

export function Chart(props: {
  kind: Kind;
  range: LoadRange;
  samples: readonly LoadSample[];
  isOff: boolean;
}) {
  const { kind, range, samples } = props;
  const element = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | null>(null);
  useEffect(() => {
    const box = element.current as HTMLElement;
    const own = new UPlot(
      optionsOf(kind, range, box.clientWidth),
      [[], ...kind.series.map(() => [])],
      box,
    );
    addKeys(own, `${kind.title} load over time`);
    const observer = new ResizeObserver(() => own.setSize({ width: box.clientWidth, height }));
    observer.observe(box);
    plot.current = own;
    return () => {
      observer.disconnect();
      own.destroy();
    };
  }, [kind, range, isDark.value]);
  useEffect(() => {
    plot.current?.setData(dataOf(kind, range, samples));
  }, [kind, range, samples, isDark.value]);
  const now = kind.series.flatMap(([label, key]) => {
    const value = samples.at(-1)?.[key] ?? null;
    return value === null ? [] : [`${label} ${kind.format(value)}`];
  });
  return (
    <Card
      title={kind.title}
      actions={!props.isOff && <span class="muted">{now.join(' · ') || 'No data'}</span>}
    >
      <div ref={element} class="chart" />
    </Card>
  );
}
