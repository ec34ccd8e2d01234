// The measures by which `vm top` and the web UI rank VMs.

import { roundSize } from '../quantities.ts';

interface Sample {
  readonly cpuPercent: number | null;
  readonly diskReadBytesPerSecond: number | null;
  readonly diskWriteBytesPerSecond: number | null;
  readonly networkReceiveBytesPerSecond: number | null;
  readonly networkTransmitBytesPerSecond: number | null;
  readonly diskIops?: number;
  readonly diskReadLatencyMs?: number;
  readonly diskWriteLatencyMs?: number;
  readonly diskFlushLatencyMs?: number;
}

interface Measure {
  readonly title: string;
  /** Null: it was not measured. */
  readonly of: (sample: Sample) => number | null;
  readonly text: (value: number, sample: Sample) => string;
}

export const latencyText = (ms: number): string =>
  `${ms >= 100 ? Math.round(ms) : Number(ms.toPrecision(2))} ms`;

const rateText = (bytes: number): string => `${roundSize(Math.round(bytes))}/s`;

const both = (a: number | null, b: number | null): number | null =>
  a === null && b === null ? null : (a ?? 0) + (b ?? 0);

/** The kind of request that has taken longest. A guest with a write cache waits for its flushes, and not for its writes. */
function slowestOf(sample: Sample): { readonly kind: string; readonly ms: number } | undefined {
  const { diskReadLatencyMs: read, diskWriteLatencyMs: write, diskFlushLatencyMs: flush } = sample;
  return Object.entries({ read, write, flush })
    .flatMap(([kind, ms]) => (ms === undefined ? [] : { kind, ms }))
    .sort((a, b) => b.ms - a.ms)[0];
}

export const measures = {
  cpu: { title: 'CPU', of: (it) => it.cpuPercent, text: (percent) => `${Math.round(percent)}%` },
  iops: {
    title: 'IOPS',
    of: (it) => it.diskIops ?? null,
    text: (iops) => `${iops < 10 ? iops : Math.round(iops)}`,
  },
  throughput: {
    title: 'Throughput',
    of: (it) => both(it.diskReadBytesPerSecond, it.diskWriteBytesPerSecond),
    text: rateText,
  },
  latency: {
    title: 'Latency',
    of: (it) => slowestOf(it)?.ms ?? null,
    text: (ms, it) => `${latencyText(ms)} ${slowestOf(it)?.kind}`,
  },
  network: {
    title: 'Network',
    of: (it) => both(it.networkReceiveBytesPerSecond, it.networkTransmitBytesPerSecond),
    text: rateText,
  },
} satisfies Record<string, Measure>;

export type MeasureName = keyof typeof measures;
export const measureNames = Object.keys(measures) as MeasureName[];

/** Null: it was not measured. */
export function measureText(name: MeasureName, sample: Sample): string | null {
  const { of, text }: Measure = measures[name];
  const value = of(sample);
  return value === null ? null : text(value, sample);
}
