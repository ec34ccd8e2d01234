// The simulator relies on how V8 settles promises (docs/internals/decisions/0007), which may differ between releases.

import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';

const traceOn = (node, scenario) =>
  execFileSync(node, ['bin/holdfast', 'sim', 'run', `scenarios/${scenario}.yaml`], {
    encoding: 'utf8',
  })
    .split('\n')
    .filter((line) => /^\s*\d+\.\d+s /.test(line));

test.each(['failover/3-failover-a-host-dies', 'partitions/4-1-ha-splits-then-a-host-dies'])(
  '%s has the same trace on this Node as on Node 24',
  (scenario) => {
    const trace = traceOn(process.execPath, scenario);
    expect(trace.length).toBeGreaterThan(10);
    expect(trace).toEqual(traceOn('build/node24/bin/node', scenario));
  },
);
