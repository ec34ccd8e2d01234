// Reads the figures from fio's JSON output.

import type { Figures } from '../harness/statistics.ts';
import type { Load } from './nbd.ts';

export function fioFigures(
  output: string,
  { write, warmUpMs = 0 }: Pick<Load, 'write' | 'warmUpMs'>,
): Figures {
  const json = output.slice(output.indexOf('{'), output.lastIndexOf('}') + 1);
  const [job] = json === '' ? [] : JSON.parse(json).jobs;
  if (job?.error !== 0) throw new Error(`fio failed: ${output.slice(0, 2000)}`);
  const { total_ios: count, iops, clat_ns: latency } = write ? job.write : job.read;
  return {
    count,
    issued: count + (iops * warmUpMs) / 1000,
    perSecond: iops,
    p50: latency.percentile?.['50.000000'] / 1e6,
    p99: latency.percentile?.['99.000000'] / 1e6,
    clientCpuUs: (((job.usr_cpu + job.sys_cpu) / 100) * 1e6) / iops,
  };
}
