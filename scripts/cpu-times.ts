// A vitest reporter that lists the CPU time of each test file, the dearest last. test/support/cpu-time.ts measures it.

import { relative } from 'node:path';
import type { Reporter, TestModule } from 'vitest/node';

const listedRow = /^ *[\d.]+ s +[\d.]+ s {2}.*\n/gm;
const heading = '       CPU   elapsed';

export const withoutCpuTimes = (log: string): string =>
  log.replace(listedRow, '').replace(`${heading}\n`, '');

export class CpuTimes implements Reporter {
  onTestRunEnd(modules: readonly TestModule[]): void {
    const rows = modules.flatMap((module) => {
      const { cpuSeconds } = module.meta() as { cpuSeconds?: number };
      const seconds = module.diagnostic().duration / 1000;
      const name = relative('.', module.moduleId);
      return cpuSeconds === undefined ? [] : [{ cpuSeconds, seconds, name }];
    });
    if (rows.length === 0) return;
    const sum = (key: 'cpuSeconds' | 'seconds'): number =>
      rows.reduce((total, row) => total + row[key], 0);
    const total = { cpuSeconds: sum('cpuSeconds'), seconds: sum('seconds'), name: 'all files' };
    const column = (seconds: number): string => `${seconds.toFixed(1)} s`.padStart(10);
    const lines = [...rows.sort((a, b) => a.cpuSeconds - b.cpuSeconds), total].map(
      ({ cpuSeconds, seconds, name }) => `${column(cpuSeconds)}${column(seconds)}  ${name}`,
    );
    console.log([heading, ...lines].join('\n'));
  }
}
