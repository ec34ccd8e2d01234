// Prints the test files of `make test`, `make test-rest` or `make test-long`.
//
// Usage: list-tests.ts test | rest | long

import { filesOf, longRunFiles } from './tiers/files.ts';

const tier = process.argv[2];
if (tier !== 'test' && tier !== 'rest' && tier !== 'long') {
  console.error('TIER must be one of: test rest long');
  process.exit(2);
}
console.log((tier === 'long' ? longRunFiles() : filesOf(tier)).join('\n'));
