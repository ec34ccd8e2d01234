// `holdfast cluster qualify` and `holdfast host accept-device`, on a simulated cluster.

import { existsSync, readFileSync } from 'node:fs';
import { expect, it, onTestFinished, vi } from 'vitest';
import { HoldfastError } from '../../../src/model/errors.ts';
import { Cluster } from '../../support/cluster.ts';
import { equipMachines } from '../../support/qualification.ts';
import { sampleReport } from '../../support/qualification-report.ts';
import { served } from './served-cluster.ts';

/** Each look at a task lets two more seconds pass. */
async function equipped() {
  const cluster = new Cluster({ hosts: 3 });
  const hardware = equipMachines(cluster);
  const host = await served(cluster);
  const { tasks } = host.manager;
  const get = tasks.get.bind(tasks);
  tasks.get = (id) => cluster.run(2000).then(() => get(id));
  /** Runs a power test, and acts when standard error has a key of `reactions`. */
  async function pullPower(reactions: Record<string, () => unknown>, more = '') {
    let said = '';
    const result = await host.run(`cluster qualify --pull-power host-2 --yes${more}`, {
      err(text) {
        said += text;
        for (const [words, react] of Object.entries(reactions)) if (text.includes(words)) react();
      },
    });
    return { ...result, err: said };
  }
  return { ...host, hardware, pullPower };
}

it('refuses mistakes and unconfirmed risks before a run begins', async () => {
  const { run, folder, json } = await equipped();
  for (const [line, said] of Object.entries({
    [`--disruptive --html ${folder}/a`]: 'Add --yes',
    '--pull-power host-2': 'can damage the file systems',
    '--load 1min': 'needs --disruptive',
    '--only links,drives': '"drives" is not one of',
    '--network br0:2-4094': 'with up to',
    '--network br0,mtu=100': 'BRIDGE[:VLANS]',
    [`--html ${folder}/no/a`]: 'Cannot write',
    [`--json ${folder}`]: 'it is a folder',
    [`--json ${folder}/a --html ${folder}/a`]: 'the same file',
    '--json --strict': 'use -o json',
    'show --disruptive': 'Unknown option',
  }))
    expect(await run(`cluster qualify ${line}`), line).toMatchObject({
      status: 2,
      err: expect.stringContaining(said),
    });
  expect(await json('cluster qualify list')).toMatchObject({ qualifications: [] });
  expect((await run('cluster qualify show')).status).toBe(1);
  expect(existsSync(`${folder}/a`)).toBe(false);
});

it('keeps names out of each form of the report', async () => {
  const { run, json, send, folder, hardware, crash } = await equipped();
  hardware[2]!.missingVlans.add(21);
  const { status, out, err } = await run(
    `cluster qualify --only networks --network br0:20-21,mtu=1400 --network br1 --html ${folder}/a`,
  );
  expect(status).toBe(1);
  expect(out).toMatch(
    /^Holdfast qualification: Failed[^]*1\. Failure: .*\n +Next: [^]*Power cut +not run[^]*1 +21 +1400 +2 hosts +host 3\n/,
  );
  expect(err).toMatch(/not part of the report.*\n.*host 3 is host-3\n +Bridge 1 is br0/);
  expect((await run('cluster qualify show --details')).err).toMatch(
    /not part of the report[^]*Host 3 is host-3, device 1 is main\n +Bridge 1 is br0/,
  );
  expect(await run(`cluster qualify show --json ${folder}/b`)).toMatchObject({ status, out });
  const [page, data] = ['a', 'b'].map((name) => readFileSync(`${folder}/${name}`, 'utf8'));
  expect(`${out}${page}${data}`).not.toMatch(/host-\d|br0/);
  expect(await json('cluster qualify show')).toEqual(JSON.parse(data!));
  const [{ id }] = (await json('cluster qualify list')).qualifications;
  expect(await send(`GET /v1/qualifications/${id}/page`)).toMatchObject({
    status: 200,
    body: page,
  });
  await crash('host-3');
  expect((await run('cluster qualify show')).err).toContain('led by host-3 are missing');
});

it('prints no warning of its task before the verdict', async () => {
  const { run, hardware } = await equipped();
  hardware[2]!.missingVlans.add(21);
  let said = '';
  const add = (text: string) => void (said += text);
  await run('cluster qualify --only networks --network br0:21', { out: add, err: add });
  const [before, after] = said.split('Holdfast qualification: Failed');
  expect(before).not.toContain('warning');
  expect(after).toContain('warning: The cluster has not passed');
});

it('passes with a warning unless it is strict, and keeps a firmware from controlling the terminal', async () => {
  const { run, manager } = await equipped();
  manager.qualifications.get = async (id) => ({
    ...{ id, user: null, pullPower: null, waitsFor: null },
    report: sampleReport(3, 1, () => '\u001b[2J\nPassed'),
    legend: { hosts: [], bridges: [], details: [{ step: 'devices', finding: 1, text: 'a\nb' }] },
  });
  const { status, out, err } = await run('cluster qualify show x');
  expect([status, (await run('cluster qualify show x --strict')).status]).toEqual([0, 1]);
  expect(out).toContain('\\u001b[2J\\nPassed');
  expect(out).not.toMatch(/^Passed/m);
  expect(err).not.toContain('Finding 1');
  expect((await run('cluster qualify show x --details')).err).toContain('Finding 1: a\\nb');
});

it('leads through a power cut, and shows a drive that lies until it is accepted', async () => {
  const { run, cluster, hardware, pullPower } = await equipped();
  hardware[1]!.lyingDevices.add('main');
  const machine = cluster.machine('host-2');
  const { status, out, err } = await pullPower(
    { 'Pull all power cords of host-2': () => machine.crash(), 'plug it in': () => machine.boot() },
    ' -o json',
  );
  expect([status, JSON.parse(out).findings]).toMatchObject([1, [{ code: 'writes-lost' }]]);
  expect(err).not.toContain('Do NOT');
  await cluster.run(10_000);
  expect((await run('host why host-2')).out).toContain('holdfast host accept-device host-2 main');
  expect((await run('host show host-2')).out).toContain('loses writes');
  expect((await run('host accept-device host-2 main')).status).toBe(2);
  expect((await run('host accept-device host-2 main --yes')).status).toBe(0);
  expect((await run('host why host-2')).out).not.toContain('accept-device');
});

it('takes back the order to pull the plug at Ctrl-C, and prints the partial report', async () => {
  const { pullPower } = await equipped();
  const { status, out, err } = await pullPower({
    'Pull all power cords': () =>
      queueMicrotask(() => process.listeners('SIGINT').at(-1)?.('SIGINT')),
  });
  expect(status).toBe(1);
  expect(err).toContain('Do NOT pull the power cords of host-2');
  expect(err).not.toMatch(/Do NOT[^]*pull all/);
  expect(out).toContain('Holdfast qualification: Cancelled');
});

it('waits for a leader that a drill has cut off for a minute', async () => {
  const { run, manager } = await equipped();
  const [get, now] = [manager.tasks.get.bind(manager.tasks), performance.now.bind(performance)];
  let awayMs = 0;
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => now() + awayMs);
  onTestFinished(() => clock.mockRestore());
  manager.tasks.get = async (id) => {
    if (awayMs === 60_000) return get(id);
    awayMs += 30_000;
    throw new HoldfastError('unreachable', 'The leader does not answer');
  };
  const { status } = await run('cluster qualify --disruptive --yes --only devices');
  expect([status, awayMs]).toEqual([0, 60_000]);
});
