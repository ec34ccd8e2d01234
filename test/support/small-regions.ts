// Lowers the region size for the tests of one file, so that a small disk has many regions.

import { beforeAll } from 'vitest';
import { limits } from '../../src/model/limits.ts';

export function haveRegionsOf(regionBytes: number): void {
  beforeAll(() => {
    const usual = { regionBytes: limits.regionBytes };
    Object.assign(limits, { regionBytes });
    return () => void Object.assign(limits, usual);
  });
}
