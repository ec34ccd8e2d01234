// One measure of a VM's load, as a cell of a table.

import { type MeasureName, measures, measureText } from '../../model/monitoring/busiest.ts';
import { type Cell, dataCell } from '../shell/cells.ts';

const heads: Record<MeasureName, string> = {
  cpu: '* (%)',
  iops: '*',
  throughput: '* (bytes/s)',
  latency: '* (ms)',
  network: '* (bytes/s)',
};

export function measureCell(name: MeasureName, sample: Parameters<typeof measureText>[1]): Cell {
  return dataCell(measureText(name, sample) ?? '-', { [heads[name]]: measures[name].of(sample) });
}
