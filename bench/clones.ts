// How long `vm clone` takes on Ceph for a source with 4 GiB of data, beside one with 64 MiB. The sources take turns, and the
// time is that of the whole command. It runs in a lab, whose three OSDs each store all the data.
//
//   make bench-clones ARGS="[--repetitions 5] [--mebibytes 4096]"

import { randomBytes } from 'node:crypto';
import { parseArgs } from 'node:util';
import type { LabCeph } from '../src/lab/ceph/lab-ceph.ts';
import type { LabCluster } from '../src/lab/cluster.ts';
import { besideHosts } from '../src/lab/infra/namespaces.ts';
import { vmId } from '../src/model/ids.ts';
import { imageNameOf } from '../src/model/vm/rbd-disk.ts';
import { Ceph } from '../src/platform/ceph/provider.ts';
import { holdfast, inLab, silent } from './harness/lab.ts';
import { heading, row } from './harness/report.ts';
import { median } from './harness/statistics.ts';

const MiB = 2 ** 20;
const { values } = parseArgs({
  options: {
    repetitions: { type: 'string', default: '5' },
    mebibytes: { type: 'string', default: '4096' },
  },
});
const mebibytes = { small: 64, large: Number(values.mebibytes) };

/** Every byte of its disk is written. */
async function createSource(cluster: LabCluster, name: string, sizeBytes: number): Promise<void> {
  const { confText: conf, pool, user, key } = cluster.ceph as LabCeph;
  const { id } = await cluster.client.call('POST /v1/vms', {
    body: { name, memoryBytes: 96 * MiB, disks: [{ sizeBytes, storage: 'ceph' }] },
  });
  const prefix = besideHosts(cluster.lab.id);
  const port = new Ceph({ log: silent, prefix });
  try {
    const provider = port.connect({ name: 'ceph', conf, pool, user, key: () => key });
    const image = await provider.open(imageNameOf(vmId(id), 'disk0'), { readOnly: false });
    for (let at = 0; at < sizeBytes; at += MiB) await image.write(at, randomBytes(MiB));
    await image.close();
  } finally {
    await port.close();
  }
}

async function cloneSeconds(cluster: LabCluster, source: string): Promise<number> {
  const begunMs = performance.now();
  const output = await holdfast(cluster, '-o', 'json', 'vm', 'clone', source, 'copy');
  const seconds = (performance.now() - begunMs) / 1000;
  if (!('linked' in JSON.parse(output))) throw new Error(`the clone is not linked: ${output}`);
  await holdfast(cluster, 'vm', 'remove', 'copy', '--purge');
  return seconds;
}

await inLab({ cluster: 'backend: ceph, guest: process' }, async (cluster) => {
  for (const [name, size] of Object.entries(mebibytes))
    await createSource(cluster, name, size * MiB);
  const took = { small: [] as number[], large: [] as number[] };
  while (took.large.length < Number(values.repetitions)) {
    for (const [name, times] of Object.entries(took)) times.push(await cloneSeconds(cluster, name));
  }
  const [small, large] = [median(took.small), median(took.large)];
  heading('what', 'goal', 'measured');
  row(
    `a clone with ${mebibytes.large} MiB of data, beside one with ${mebibytes.small} MiB`,
    'at most 1.5 times',
    `${(large / small).toFixed(2)} times: ${large.toFixed(2)} s and ${small.toFixed(2)} s`,
  );
});
