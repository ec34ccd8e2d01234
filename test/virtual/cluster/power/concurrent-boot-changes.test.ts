// Two commands at the same moment, on two hosts: each is allowed by itself.

import { expect, it } from 'vitest';
import { Cluster } from '../../../support/cluster.ts';

it('a VM requires the disk that it boots from, though two hosts are told otherwise at once', async () => {
  const cluster = await Cluster.started({ hosts: 4 });
  await cluster.makeWeb({ disks: [{ sizeBytes: 4 * 2 ** 20 }] });
  const [one, two] = ['host-1', 'host-2'].map((name) => cluster.machine(name).manager);
  const said = await cluster.wait(
    Promise.all([
      one?.setBoot('web', 'disk').then(() => 'done', String),
      two?.setRequired('web', 'disk0', false).then(() => 'done', String),
    ]),
  );
  expect(said).not.toEqual(['done', 'done']);
});
