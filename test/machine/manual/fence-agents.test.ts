// The examples of the page on fence agents.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { it } from 'vitest';
import { testFolder } from '../cli/run-cli.ts';
import { manual } from './manual.ts';

it('operating/fence-agents.md', async () => {
  const file = join(testFolder(), 'bmc.txt');
  writeFileSync(file, 'secret\n');
  const paths = { 'bmc.txt': file };
  const { cluster, next } = await manual('operating/fence-agents.md', { paths });
  await next('host fence-agent set');
  cluster.machine('h2').virtual.isControllerUp = false;
  await next('host fence-agent test', { status: 1 });
});
