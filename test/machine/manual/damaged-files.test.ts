// The example of a lost key, in the real directory of a host.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { initCluster } from '../../../src/daemon/cluster-init.ts';
import { examplesOf } from '../../support/manual-examples.ts';
import { runCaptured, testFolder } from '../cli/run-cli.ts';

it('operating/damaged-files.md', async () => {
  const dir = testFolder();
  const addresses = { storageAddress: '127.0.0.1:1', haAddress: '127.0.0.1:2' };
  await initCluster({ dir, name: 'h1', cluster: 'test', ...addresses });
  writeFileSync(join(dir, 'host.key'), '');
  async function run(args: string[]) {
    const { status, out } = await runCaptured(args);
    return { status, printed: out };
  }
  const paths = { '/var/lib/holdfast': dir };
  await examplesOf('operating/damaged-files.md', run, { paths }).rest();
});
