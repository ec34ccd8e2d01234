// `cluster rehearse` tries two failures in a row: named ones, or all pairs that differ.

import { beforeEach, expect, it } from 'vitest';
import { rehearseAll } from '../../../src/cli/rehearsal/pool.ts';
import type { RehearsedCase } from '../../../src/model/ha/rehearsal.ts';
import { hostId } from '../../../src/model/ids.ts';
import { readScenario } from '../../../src/scenario/read.ts';
import { writeScenario } from '../../../src/scenario/write.ts';
import type { ClusterModel, ModelHost, ModelVm } from '../../../src/schema/cluster/model.ts';
import { chooseCases, omissions } from '../../../src/simulator/rehearsal/cases.ts';
import { Cluster } from '../../support/cluster.ts';
import { rehearseHere, withoutRehearsalWorkers } from './rehearsal-thread.ts';
import { type Served, served } from './served-cluster.ts';

beforeEach(withoutRehearsalWorkers);

const hosts = ['host-1', 'host-2', 'host-3'].map(hostId);

async function modelOf({ send }: Served): Promise<ClusterModel> {
  return JSON.parse((await send('GET /v1/cluster/model')).body);
}

async function onlyVm({ run }: Served, word: string) {
  const { out } = await run(`cluster rehearse ${word} --json`);
  const [{ problems, vms }] = JSON.parse(out).cases as [RehearsedCase];
  expect(problems).toEqual([]);
  return vms[0];
}

it('finds that two hosts have all replicas, and cures that with a third', async () => {
  const api = await served(new Cluster({ hosts: 5 }));
  await api.runVm('db', 'host-1', { hosts });
  const word = 'host:host-1+host:host-2@0s';
  const before = await onlyVm(api, word);
  expect(before).toMatchObject({ outcome: 'down', weakness: { cause: 'storage' } });
  const commands = before?.weakness?.cures.map(({ command }) => command ?? '') ?? [];
  expect(commands).toEqual([expect.stringContaining('mirror-3')]);
  expect(await api.run(commands.join().split(' ').slice(1))).toMatchObject({ status: 0 });
  await api.cluster.run(20_000);
  expect(await onlyVm(api, word)).toMatchObject({ outcome: 'restarted' });
});

it('knows that the votes retreat between a node and the witness, if the cluster lets them', async () => {
  const timings = { retreatDelayMs: 10_000 };
  const api = await served(new Cluster({ hosts: 3, witnesses: ['host-3'], timings }));
  await api.runVm('db', 'host-1', { hosts });
  const pair = 'host:host-2+host:host-3';
  expect(await onlyVm(api, `${pair}@20s`)).toMatchObject({ outcome: 'unaffected' });
  expect(await onlyVm(api, `${pair}@2s`)).toMatchObject({ outcome: 'down' });
  await api.run('ha vote-retreat off');
  expect(await onlyVm(api, `${pair}@20s`)).toMatchObject({ outcome: 'down' });

  await api.run('ha vote-retreat on');
  await api.crash('host-2');
  await api.cluster.run(20_000);
  expect(await onlyVm(api, 'host:host-3')).toMatchObject({ outcome: 'unaffected' });
});

it('finds that a host lost in the maintenance of another takes the newest writes, unless they have a second copy', async () => {
  const api = await served();
  await api.runVm('db', 'host-3', { hosts });
  const word = 'maintenance:host-1+host:host-2@15s';
  expect(await onlyVm(api, word)).toMatchObject({ outcome: 'waits' });
  await api.manager.repairs.setPartialReplicas(false);
  expect(await onlyVm(api, word)).toMatchObject({
    outcome: 'down',
    weakness: { text: 'the only copy of its newest writes would be lost' },
  });
});

it('keeps the time between the failures, and counts a restart from its own failure', async () => {
  const api = await served();
  await api.runVm('db', 'host-2', { hosts });
  const request = { model: await modelOf(api), id: 'maintenance:host-3+vm:db@15000ms' };
  const { result, scenario } = await rehearseHere(request);
  expect(result).toMatchObject({ id: 'maintenance:host-3+vm:db@15s', ok: true });
  expect(result.vms[0]?.outcome).toBe('restarted');
  expect(result.vms[0]?.runsAfterMs).toBeLessThan(15_000);
  const { steps } = readScenario(writeScenario(scenario));
  const kinds = ['maintenance', 'shutdown', 'killGuest', 'boot', 'maintenance'];
  expect(steps.map(({ kind }) => kind)).toEqual(kinds);
  expect((steps[2]?.atMs ?? 0) - (steps[0]?.atMs ?? 0)).toBe(15_000);
});

it('refuses pairs that cannot be, and returns the cases that are done when it is stopped', async () => {
  const api = await served();
  const refusals = {
    'host:host-1+host:host-1': 'it names one failure twice',
    'host:host-1+maintenance:host-1': 'both failures hit host-1',
    'split:ha+split:storage': 'cannot follow another fault of the networks',
    'reboot+host': 'reboot is a series of its own',
    'host+host:nine': 'There is no case host:nine',
    'host+host+host': 'FIRST+SECOND',
    'host@5m': 'FIRST+SECOND',
    'pairs@soon': 'cannot be "soon"',
    'pairs@13h': 'the most is 12h',
  };
  for (const [word, text] of Object.entries(refusals)) {
    const { status, err } = await api.run(`cluster rehearse ${word}`);
    expect([word, status, err]).toEqual([word, 1, expect.stringContaining(text)]);
  }
  const model = await modelOf(api);
  const ids = chooseCases(model, ['pairs@0s']).map(({ id }) => id);
  const stop = new AbortController();
  const done = await rehearseAll(model, ids, () => stop.abort(), stop.signal);
  expect(done.map(({ result }) => ids.includes(result.id))).toEqual([true]);
});

it('chooses few pairs of 64 hosts, and the worst of each kind among them', async () => {
  const api = await served();
  await api.runVm('db', 'host-1', { hosts });
  const small = await modelOf(api);
  const [[host], [vm]] = [small.hosts as [ModelHost], small.vms as [ModelVm]];
  const name = (at: number) => hostId(`h${at % 64}`);
  const vmAt = (first: number, index: number): ModelVm => ({
    ...vm,
    name: `vm${index}`,
    host: name(first),
    quorums: [
      { disk: 'disk0', of: 'replicas', hosts: [0, 1].map((at) => name(first + at)), spare: 1 },
      { disk: null, of: 'voters', hosts: [0, 1, 2].map((at) => name(first + at)), spare: 1 },
    ],
  });
  const model: ClusterModel = {
    ...small,
    secondPath: true,
    hosts: Array.from({ length: 64 }, (_, at) => ({
      ...host,
      name: name(at),
      site: `s${at >> 4}`,
    })),
    // Most VMs have their replicas on h40 and h41.
    vms: Array.from({ length: 1000 }, (_, at) => vmAt(at < 640 ? at : 40, at)),
  };
  const ids = chooseCases(model, ['pairs']).map(({ id }) => id);
  expect(ids).toHaveLength(12);
  expect(ids[0]).toBe('host:h40+host:h41');
  expect(new Set(ids.map((id) => id.replaceAll(/:\w+/g, ''))).size).toBe(12);
  expect(chooseCases(model, ids).map(({ id }) => id)).toEqual(ids);
  expect(omissions(model, ['pairs', 'host+host'])).toEqual([
    expect.stringMatching(/^pairs has \d+ pairs that differ, and only 12 are tried/),
  ]);
  // Within a site and across two, each with all replicas lost, a majority lost, and neither.
  expect(chooseCases(model, ['host+host'])).toHaveLength(6);
});
