// How long a command takes, beside an empty Node process. Three real daemons on loopback have 100 VMs.

import { execFileSync } from 'node:child_process';
import { startDaemons, withoutQemu } from '../harness/daemons.ts';
import { endAll, makeFolder, program } from '../harness/processes.ts';
import { heading, row } from '../harness/report.ts';
import { median, round, spread } from '../harness/statistics.ts';

const lines = ['vm list', 'vm show vm-1', 'cluster status', '--help', '__complete -- vm s'];

export async function benchCommand(repetitions: number): Promise<void> {
  const at = makeFolder();
  const { client } = await startDaemons(at(), '127.0.78', withoutQemu);
  for (let index = 0; index < 100; index += 1) {
    const body = { name: `vm-${index}`, memoryBytes: 2 ** 24, disks: [{ sizeBytes: 2 ** 20 }] };
    await client.call('POST /v1/vms', { body });
  }
  // Other variables, such as NODE_EXTRA_CA_CERTS, slow every Node process and so flatter the ratio.
  const env = { PATH: process.env['PATH'], HOLDFAST_CONTEXT: at('h1/context.yaml') };
  const timeMs = (file: string, line: string): number => {
    const begunMs = performance.now();
    execFileSync(file, line.split(' '), { env });
    return performance.now() - begunMs;
  };
  heading('command', 'ms', 'times `node -e 0` (goal: 2)');
  for (const line of lines) {
    const runs = Array.from({ length: repetitions }, () => {
      const ms = timeMs(program, line);
      return { ms, ratio: ms / timeMs('node', '-e 0') };
    });
    row(line, round(median(runs.map(({ ms }) => ms))), spread(runs.map(({ ratio }) => ratio)));
  }
  await endAll();
}
