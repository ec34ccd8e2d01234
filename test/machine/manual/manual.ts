// The fixture of the manual's examples: the real command line and API, on a simulated cluster of the hosts h1, h2, ...

import { stripVTControlCharacters } from 'node:util';
import { Cluster, type ClusterOptions, GiB } from '../../support/cluster.ts';
import { examplesOf, type PageOptions, type Runner } from '../../support/manual-examples.ts';
import { type Served, served } from '../cli/served-cluster.ts';

export function manualCluster(options: Partial<ClusterOptions> = {}): Cluster {
  const sizes = { memoryBytes: 64 * GiB, diskBytes: 1024 * GiB };
  return new Cluster({ hosts: 3, hostPrefix: 'h', ...sizes, ...options });
}

const lastDrawn = (line: string): string =>
  stripVTControlCharacters(line.slice(line.lastIndexOf('\r') + 1));

/** As at a terminal, where a line of progress is erased when its work has ended. */
export function runnerOf({ run }: Pick<Served, 'run'>): Runner {
  return async (args) => {
    let printed = '';
    const print = (text: string) => (printed += text);
    const { status } = await run(args, { out: print, err: print, errIsTerminal: true });
    return { status, printed: printed.split('\n').map(lastDrawn).join('\n') };
  };
}

/** A cluster that is served by h1, and the examples of the page. */
export async function manual(page: string, options: Partial<ClusterOptions> & PageOptions = {}) {
  const api = await served(manualCluster(options));
  return { ...api, ...examplesOf(page, runnerOf(api), options) };
}
