// Stops a demo that was kept, or whose own process was killed: removes its processes, its network, then its folder.

import { realpath } from 'node:fs/promises';
import { dirname } from 'node:path';
import { readContext } from '../shell/context-file.ts';
import { UsageError } from '../shell/failure.ts';
import { removeFolder } from './folder.ts';
import { removeNetwork } from './network.ts';
import { endDemoProcesses } from './processes.ts';

/** Resolves with the path of the removed folder. */
export async function stopDemo(contextFile: string): Promise<string> {
  const { demo } = await readContext(contextFile);
  if (demo === undefined) {
    throw new UsageError(`${contextFile} is not the context of a demo.`);
  }
  if ((await realpath(dirname(contextFile))) !== demo) {
    throw new UsageError(`${contextFile} is not in the demo's folder ${demo}.`);
  }
  await endDemoProcesses(demo);
  await removeNetwork(demo);
  await removeFolder(demo);
  return demo;
}
