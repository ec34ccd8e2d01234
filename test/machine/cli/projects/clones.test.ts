// Clones that get another project or size.

import { expect, it } from 'vitest';
import { twoProjects } from './two-projects.ts';

const MiB = 2 ** 20;

it('gives a clone another size, without a topology or a maximum that no longer fits', async () => {
  const { run, json } = await twoProjects();
  await run('vm create web --memory 96M --max-memory 256M --topology sockets=1,cores=2 --disk 4M');
  await run('vm clone web wide --cpus 4 --memory 128M');
  expect((await json('vm show wide')).spec).toMatchObject({
    cpus: 4,
    memoryBytes: 128 * MiB,
    maxMemoryBytes: 256 * MiB,
    topology: { sockets: 2, cores: 2 },
  });
  expect((await run('vm clone web odd --cpus 3 --memory 512M')).err).toContain('CPU topology');
  const { cpus, topology, maxMemoryBytes } = (await json('vm show odd')).spec;
  expect([cpus, topology, maxMemoryBytes]).toEqual([3, undefined, undefined]);
});

it('holds clones that are made at once to the quota and the networks of their project', async () => {
  const { run, json } = await twoProjects();
  await run('project set shop --memory 300M');
  await run('vm create base --memory 96M --disk 4M --template');
  await run('vm create wired --memory 96M --disk 4M --nic bridge=br1');
  expect((await run('vm clone base x --project none-such')).err).toContain('no project none-such');
  expect((await run('vm clone wired x --project shop')).err).toContain('may not use');
  const made = await Promise.all(
    ['a', 'b', 'c'].map((name) => run(`vm clone base ${name} --project shop --memory 128M`)),
  );
  expect(made.map(({ status }) => status).sort((a, b) => a - b)).toEqual([0, 0, 1]);
  expect(made.map(({ err }) => err).join()).toContain('quota');
  expect((await json('project show shop')).vms).toBe(2);
});

it('needs the role operator in both projects, and hides the source from the target', async () => {
  const { run, json, ann, ended } = await twoProjects();
  await run('vm create web --memory 96M --disk 4M --project shop --together shop/a --template');
  const clone = (project: string) => ann('POST /v1/vms/web/clone', { name: 'copy', project });
  const refusal = async (name: string) => (await clone(name)).text.replaceAll(name, 'X');
  expect(await refusal('secret-team')).toBe(await refusal('none-such'));
  await run('project create lab');
  await run('project grant lab --user ann --role viewer');
  expect((await clone('lab')).status).toBe(403);
  await run('project grant lab --user ann --role operator');
  expect((await ended((await clone('lab')).body)).state).toBe('succeeded');
  const { project, together } = (await json('vm show copy')).spec;
  expect([project, together]).toEqual(['lab', undefined]);

  await run('vm create secret-db --memory 96M --disk 4M --project secret-team');
  await run('vm clone secret-db gift --project shop');
  const { text } = await ann('GET /v1/history');
  expect(text).toContain('VM gift was cloned into the project');
  expect(text).not.toContain('secret');
});
