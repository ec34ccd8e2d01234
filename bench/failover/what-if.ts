// How long `holdfast cluster what-if` and the status's tolerance take in a large cluster, and for how long they keep the
// event loop from everything else: `make bench-failover ARGS=what-if`.
//
// The daemon's code runs in this process, on a real directory of records. Only the records and the hosts' VM lists are
// made up. Each VM has one mirrored disk, and a fifth of the VMs have placement rules.

import assert from 'node:assert';
import { DataLossModel } from '../../src/ha/capacity/data-loss.ts';
import { FailureModel } from '../../src/ha/capacity/failure-model.ts';
import { type SnapshotSource, takeSnapshot } from '../../src/ha/capacity/snapshot.ts';
import { toleranceOf } from '../../src/ha/capacity/tolerance.ts';
import { whatIf } from '../../src/ha/capacity/what-if.ts';
import { targetOf } from '../../src/ha/placement/placement.ts';
import { epoch, type HostId, hostId, incarnation, vmId } from '../../src/model/ids.ts';
import type { ObjectRecord } from '../../src/model/record.ts';
import { inSlices, type Work } from '../../src/ports/slices.ts';
import type { RunningVm } from '../../src/runner/api.ts';
import type { AccessibleVms } from '../../src/storage/directory/accessible-vms.ts';
import {
  createDirectory,
  type Directory,
  requireVm,
} from '../../src/storage/directory/directory.ts';
import { VmViews } from '../../src/storage/objects/vm-views.ts';
import { row } from '../harness/report.ts';

const GiB = 2 ** 30;
const hostCount = 64;
const vmCount = 10_000;
const siteCount = 4;
const repetitions = 5;
const hostName = (index: number) => hostId(`h${index % hostCount}`);

function rulesOf(index: number) {
  const group = `g${Math.floor(index / 60)}`;
  if (index % 20 === 0) return { separate: group, separateRequired: true };
  if (index % 20 === 1) return { separate: `soft-${group}` };
  if (index % 20 === 2) return { affinity: { hosts: [hostName(index), hostName(index + 5)] } };
  if (index % 20 === 3) return { after: [`vm${index - 1}`] };
  return {};
}

function addRecords(directory: Directory, index: number, spec: { name: string }, data: HostId[]) {
  const vm = `id${index}`;
  const voters = data.map((host) => ({ host, store: host, joined: 1 }));
  const base = { vm, revision: 1, policy: { failuresToTolerate: 1 }, voters };
  const replicas = data.slice(0, 2).map((host) => ({ id: `${vm}-${host}`, host, store: host }));
  const disk = {
    ...base,
    id: `${vm}-disk`,
    kind: 'disk',
    name: 'disk0',
    blueprint: { mirrors: replicas.map((one) => ({ stripes: [one] })) },
    inSync: replicas.map(({ id }) => id),
  };
  const namespace = {
    ...base,
    id: vm,
    kind: 'namespace',
    name: spec.name,
    lifecycle: 'ready',
    metadata: {},
    lock: { holder: data[0], epoch: 1 },
    files: { 'vm.json': JSON.stringify(spec) },
    disks: [disk.id],
  };
  const ballot = { counter: 1, host: hostName(0), incarnation: incarnation(1) };
  // They have only the fields that the analysis reads.
  for (const record of [disk, namespace] as unknown as ObjectRecord[])
    directory.update({ record, ballot });
}

function cluster(percentFull: number) {
  let seed = 1;
  const below = (limit: number) => {
    seed = (seed * 48_271) % 2_147_483_647;
    return seed % limit;
  };
  const directory = createDirectory();
  const hosts = Array.from({ length: hostCount }, (_, i) => ({
    host: hostName(i),
    running: [] as RunningVm[],
  }));
  for (let index = 0; index < vmCount; index += 1) {
    const size = { cpus: 1 + below(8), memoryBytes: ((1 + below(32)) * GiB) / 2 };
    const priority = ['high', 'medium', 'medium', 'low'][below(4)];
    const spec = { name: `vm${index}`, ...size, priority, protected: true, ...rulesOf(index) };
    const data = [0, 1, 2].map((site) => hostName(index + site + (site && 4 * below(16))));
    addRecords(directory, index, spec, data);
    const report = { vm: vmId(`id${index}`), epoch: epoch(1), ...size };
    hosts[index % hostCount]?.running.push(report as RunningVm);
  }
  const targets = hosts.map(({ host, running }) => {
    const used = running.reduce((sum, { memoryBytes }) => sum + memoryBytes, 0);
    const memoryBytes = Math.round((100 * used) / percentFull);
    return targetOf(host, { cpus: 128, memoryBytes }, running, undefined, hostCount);
  });
  const views = new VmViews(directory, () => true, {} as AccessibleVms);
  const storage: SnapshotSource['storage'] = {
    vmIds: () => directory.vmIds(),
    vm: (vm) => views.vm(requireVm(directory, vm, hostName(0))),
    getMetadata: () => assert.fail('only a VM that is off needs its metadata'),
    quorums: (vm) => views.quorums(requireVm(directory, vm, hostName(0))),
  };
  const members = hosts.map(({ host }, i) => ({ host, site: `s${i % siteCount}`, isUp: true }));
  return { source: { storage, hosts, targets }, members };
}

/** A slice includes any garbage collection during it. */
async function timed(work: Work<string>) {
  const beganMs = performance.now();
  let sliceBeganMs = beganMs;
  let longestMs = 0;
  const endSlice = () => (longestMs = Math.max(longestMs, performance.now() - sliceBeganMs));
  const defer = (callback: () => void) => {
    endSlice();
    setImmediate(() => {
      sliceBeganMs = performance.now();
      callback();
    });
  };
  const result = await inSlices({ now: () => performance.now(), defer }, work);
  endSlice();
  return { result, totalMs: performance.now() - beganMs, longestMs };
}

function* tolerance(source: SnapshotSource) {
  const { hostFailures } = yield* toleranceOf(yield* FailureModel.of(yield* takeSnapshot(source)));
  return `tolerates ${hostFailures}`;
}

function* lost(
  source: SnapshotSource,
  members: Parameters<typeof whatIf>[1],
  request: Parameters<typeof whatIf>[2],
) {
  const failures = yield* whatIf(source, members, request, new DataLossModel());
  return `up to ${Math.max(...failures.map(({ lostCount }) => lostCount))} VMs down`;
}

export async function measureWhatIf() {
  // At 99% a host's VMs no longer fit the others, and each plan spends its whole search budget.
  for (const percentFull of [70, 98, 99]) {
    const { source, members } = cluster(percentFull);
    const withoutSites = members.map((member) => ({ ...member, site: null }));
    const cases = {
      'one host': () => lost(source, members, { hosts: ['h0'] }),
      'one site of 16 hosts': () => lost(source, members, { sites: ['s0'] }),
      'each host': () => lost(source, withoutSites, {}),
      'each host and each of 4 sites': () => lost(source, members, {}),
      'tolerated failures': () => tolerance(source),
    };
    for (const [name, work] of Object.entries(cases)) {
      const runs = [];
      const cpuBefore = process.cpuUsage();
      while (runs.length < repetitions) runs.push(await timed(work()));
      const { user, system } = process.cpuUsage(cpuBefore);
      const cpuMs = Math.round((user + system) / 1000 / repetitions);
      const totals = runs.map(({ totalMs }) => Math.round(totalMs)).sort((a, b) => a - b);
      const longestMs = Math.round(Math.max(...runs.map((run) => run.longestMs)));
      row(
        `what-if, ${hostCount} hosts, ${vmCount} VMs, ${percentFull}% full: ${name}`,
        'under 1 s',
        `median ${totals[repetitions >> 1]} ms, slowest ${totals.at(-1)} ms, mean CPU time ${cpuMs} ms, longest slice ${longestMs} ms (${runs[0]?.result})`,
      );
    }
  }
}
