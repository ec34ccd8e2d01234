// A vitest reporter that tells scripts/test.ts of each finished file and each failed test, as soon as it is known.

import { relative } from 'node:path';
import type { Reporter, TestCase, TestModule } from 'vitest/node';

export const fileEnded = '@ended ';
export const testFailed = '@failed ';

export class Progress implements Reporter {
  onTestCaseResult(test: TestCase): void {
    if (test.result().state !== 'failed') return;
    console.log(`${testFailed}${relative('.', test.module.moduleId)} > ${test.fullName}`);
  }

  onTestModuleEnd({ moduleId }: TestModule): void {
    console.log(fileEnded + relative('.', moduleId));
  }
}
