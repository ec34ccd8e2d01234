// Puts hosts of a running lab behind a line with a delay, a rate and an MTU (line.c). The line carries both networks, and
// ends with the lab.

import { join } from 'node:path';
import type { LabCluster } from '../../src/lab/cluster.ts';
import { besideHosts, networkNames } from '../../src/lab/infra/namespaces.ts';
import { run } from '../../src/lab/program.ts';

export interface Line {
  /** At most five characters, because it is a part of the names of interfaces. */
  readonly name: string;
  readonly hosts: readonly string[];
  readonly roundTripMs: number;
  /** Of each direction; absent: unlimited. */
  readonly bitsPerSecond?: number;
  readonly mtu?: number;
}

/** Returns a function that counts the bytes that have entered the line, in both directions. */
export async function addLine(cluster: LabCluster, line: Line): Promise<() => Promise<number>> {
  const { name, roundTripMs, bitsPerSecond = 0, mtu = 1500 } = line;
  const beside = besideHosts(cluster.lab.id);
  const ip = (lines: string[]) => run([...beside, 'ip', '-batch', '-'], `${lines.join('\n')}\n`);
  const program = join(cluster.lab.folder, `line-${name}`);
  await run(['gcc', '-O2', '-o', program, join(import.meta.dirname, 'line.c')]);
  const taps = networkNames.flatMap((network) => [`${network}-${name}0`, `${network}-${name}1`]);
  await run([...beside, program, ...[roundTripMs * 500, bitsPerSecond, mtu].map(String), ...taps]);
  const ports = line.hosts.map((host) => cluster.hosts.indexOf(cluster.host(host)) + 1);
  for (const network of networkNames) {
    const bridge = `${network}-${name}`;
    await ip([
      `link add ${bridge} up type bridge`,
      `link set ${bridge}0 up master ${network}`,
      `link set ${bridge}1 up master ${bridge}`,
      ...ports.map((port) => `link set ${network}${port} master ${bridge}`),
    ]);
  }
  return async () => {
    const links: { ifname: string; stats64: { tx: { bytes: number } } }[] = JSON.parse(
      await run([...beside, 'ip', '-json', '-stats', 'link']),
    );
    const own = links.filter(({ ifname }) => taps.includes(ifname));
    return own.reduce((bytes, { stats64 }) => bytes + stats64.tx.bytes, 0);
  };
}
