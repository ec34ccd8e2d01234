// The manual's fixture with the command line at a terminal, where a line of progress is erased when its work has ended.

import { stripVTControlCharacters } from 'node:util';
import { examplesOf, type PageOptions, type Runner } from '../../support/manual-examples.ts';
import { served } from '../cli/served-cluster.ts';
import { manualCluster, runnerOf } from './manual.ts';

const lastDrawn = (line: string): string =>
  stripVTControlCharacters(line.slice(line.lastIndexOf('\r') + 1));

export async function manualAtTerminal(page: string, options: PageOptions = {}) {
  const api = await served(manualCluster());
  const raw = runnerOf({ run: (args, io) => api.run(args, { ...io, errIsTerminal: true }) });
  const runner: Runner = async (args) => {
    const { status, printed } = await raw(args);
    return { status, printed: printed.split('\n').map(lastDrawn).join('\n') };
  };
  return { ...api, ...examplesOf(page, runner, options) };
}
