// A vitest sequencer that starts the slowest test files first, so that none of them runs alone at the end. Vitest's own
// order needs the times of an earlier run, which a fresh clone does not have.

import { BaseSequencer, type TestSpecification } from 'vitest/node';

const slowest = [
  'test/e2e/demo.test.ts',
  'test/e2e/crash.test.ts',
  'test/e2e/mixed.test.ts',
  'test/e2e/web-ui.test.ts',
  'test/e2e/upgrade-from-release.test.ts',
  'test/machine/qemu/driver.test.ts',
  'test/virtual/simulator/compare.test.ts',
  'test/virtual/simulator/scenarios.test.ts',
  '.property.test.ts',
];

export class LongestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const isSlow = ({ moduleId }: TestSpecification) =>
      slowest.some((end) => moduleId.endsWith(end));
    const sorted = await super.sort(files);
    return [...sorted.filter(isSlow), ...sorted.filter((file) => !isSlow(file))];
  }
}
