// What must hold again after each step: no task is left, the VM runs, and objects, processes and space have returned.

import { readdirSync, statfsSync, statSync } from 'node:fs';
import { basename } from 'node:path';
import type { LabHost } from '../../../src/lab/host.ts';
import { readArguments } from '../../../src/lab/infra/processes.ts';
import type { VmReply } from '../../../src/schema/vm/vm.ts';
import type { Copies } from './copies.ts';
import { endLiveRestores } from './live-restores.ts';
import { clientOf, hardDisks, isoName, MiB, type Testbed, vmName } from './testbed.ts';

/** Waits until all is well, and returns the VM. Only with `mayBeOff` does it get any help to run again. */
export async function recover(
  testbed: Testbed,
  copies: Copies,
  mayBeOff: boolean,
): Promise<VmReply> {
  const { client, guest } = testbed;
  await testbed.until('the hosts are back', () => hostProblem(testbed));
  await testbed.until('all tasks have ended', () => taskProblem(testbed));
  for (const check of copies.imports.splice(0)) await check();
  await endLiveRestores(testbed, copies);
  let vm = await client.vm(vmName);
  let reports = guest.reports;
  let isCalm = false;
  await testbed.until('the VM runs, and nothing is left over', async () => {
    vm = await client.vm(vmName);
    if (mayBeOff && vm.power === 'off' && vm.protection.status !== 'protected') {
      await client.call('POST /v1/vms/:vm/start', { vm: vmName });
    }
    // A removal that was cancelled or short of space waits for its user.
    const stopped = vm.spec.snapshots?.find((snapshot) => 'stopped' in snapshot);
    if (stopped)
      await testbed.follow(
        client.call('DELETE /v1/vms/:vm/snapshots/:snapshot', {
          vm: vmName,
          snapshot: stopped.name,
        }),
      );
    guest.poll();
    const problem = vmProblem(vm);
    if (problem !== null) reports = guest.reports;
    // Saved memory may have brought an older mood back.
    else if (!isCalm) {
      await testbed.tellGuest('calm');
      [isCalm, reports] = [true, guest.reports];
    }
    return (
      problem ??
      (guest.reports < reports + 3 ? 'the guest does not write' : null) ??
      diskProblem(vm, guest.disks) ??
      vm.faults?.[0]?.text ??
      (await objectProblem(testbed)) ??
      processProblem(testbed, vm.host) ??
      (await taskProblem(testbed))
    );
  });
  return client.vm(vmName);
}

/** Also ends a maintenance or a drain, and calls an update or a shutdown off. */
async function hostProblem(testbed: Testbed): Promise<string | null> {
  const update = await testbed.client.call('GET /v1/cluster/update');
  if (!['none', 'done', 'cancelled'].includes(update.state)) {
    await testbed.client.call('POST /v1/cluster/update/cancel');
    return `an update is ${update.state}`;
  }
  for (const host of testbed.hosts) {
    const client = clientOf([host]);
    for (const {
      name,
      state,
      storage,
      maintenance,
      drain,
      diskFill,
      devices,
    } of await client.hosts()) {
      for (const { name: device } of devices.filter((one) => one.drain)) {
        await client.call('DELETE /v1/hosts/:host/devices/:device/drain', { host: name, device });
      }
      if (maintenance)
        await client.call('PUT /v1/hosts/:host/maintenance', { host: name, body: { on: false } });
      if (drain === 'shutdown')
        await clientOf([testbed.host(name)]).call('DELETE /v1/host/shutdown');
      const seen = `${state}, ${storage}, ${drain ?? diskFill}`;
      if (!/^(master|connectedToMaster), reachable, ok$/.test(seen)) {
        return `${host.name} sees ${name} as ${seen}`;
      }
    }
  }
  return null;
}

async function taskProblem({ client }: Testbed): Promise<string | null> {
  const { tasks, missing } = await client.call('GET /v1/tasks', { query: { active: true } });
  const [task] = tasks;
  return task === undefined ? (missing[0]?.text ?? null) : `${task.title}: ${task.progress.text}`;
}

function vmProblem(vm: VmReply): string | null {
  const { power, protection, note, spec, migration } = vm;
  if (power !== 'running') return `it is ${power} and ${protection.status}: ${note}`;
  if (protection.status !== 'protected') return `it is ${protection.status}`;
  if (migration !== undefined) return `its migration is ${migration.phase}`;
  if (vm.liveRestore !== undefined) return `its live restore is ${vm.liveRestore.state}`;
  const { snapshots = [], disks } = spec;
  const unsettled = snapshots.find(({ state }) => state !== 'ready');
  if (unsettled !== undefined) return `snapshot ${unsettled.name} is ${unsettled.state}`;
  const orphan = disks.find(
    (disk) =>
      'media' in disk &&
      disk.media !== 'cdrom' &&
      !snapshots.some(({ id }) => disk.media === 'removed' || id === disk.snapshot),
  );
  return orphan === undefined ? null : `it keeps ${orphan.name}`;
}

function diskProblem(vm: VmReply, written: number): string | null {
  const wanted = hardDisks(vm).reduce((bits, { serial }) => bits + 2 ** Number(serial), 0);
  if (written === wanted) return null;
  return `the guest writes to the disks ${written.toString(2)}, not ${wanted.toString(2)}`;
}

/** Each object belongs to a complete VM, and follows its policy. */
async function objectProblem({ client }: Testbed): Promise<string | null> {
  const [vms, objects] = await Promise.all([client.vms(), client.call('GET /v1/objects')]);
  const halfMade = vms.find(({ note }) => /being (created|removed)/.test(note ?? ''));
  if (halfMade !== undefined) return `${halfMade.name}: ${halfMade.note}`;
  const temporary = vms.find(({ name }) => /^(qualify|disk-copy)-/.test(name));
  if (temporary !== undefined) return `${temporary.name} is left over`;
  const wanted = new Set(
    vms.flatMap(({ name, spec }) => [
      `${name}/namespace`,
      ...spec.disks.filter((disk) => 'policy' in disk).map((disk) => `${name}/${disk.name}`),
    ]),
  );
  for (const { vmName: owner, label, problems } of objects) {
    if (owner !== isoName && !wanted.delete(`${owner}/${label}`))
      return `${owner}/${label} is left over`;
    if (problems.length > 0) return `${owner}/${label}: ${problems[0]}`;
  }
  return wanted.size === 0 ? null : `${[...wanted].join(', ')} is missing`;
}

function processProblem({ hosts }: Testbed, guestHost: string | null): string | null {
  for (const host of hosts) {
    const own = [host.daemon, host.keepers()[0]];
    const others = host.processes().filter((pid) => !own.includes(pid));
    const all = others.map((pid) => basename(readArguments(pid)[0] ?? '')).sort();
    // A daemon keeps one nft running for the tables that it owns. A guest that has had a disk at a path has a holder.
    const holder = host.name === guestHost ? all.indexOf(`holdfast-holder ${vmName}`) : -1;
    const names = all.filter((_, index) => index !== all.indexOf('nft') && index !== holder);
    const wanted =
      host.name === guestHost ? `guard, holdfast-linker ${vmName}, qemu-system-x86_64` : '';
    if (names.join(', ') !== wanted) return `${host.name} has the processes [${names.join(', ')}]`;
  }
  return null;
}

/** On its devices, and in deleted files that its daemon keeps open. */
export function usedBytes(host: LabHost): number {
  const onDevices = host.devices
    .map(({ place }) => statfsSync(place))
    .reduce((sum, { blocks, bfree, bsize }) => sum + (blocks - bfree) * bsize, 0);
  const descriptors = `/proc/${host.daemon}/fd`;
  return readdirSync(descriptors)
    .map((name) => statSync(`${descriptors}/${name}`, { throwIfNoEntry: false }))
    .reduce((sum, file) => sum + (file?.nlink === 0 ? 512 * file.blocks : 0), onDevices);
}

/** Removes the VM. `before` is what each host has used before the guest's first write. */
export async function expectSpaceBack(testbed: Testbed, before: readonly number[]): Promise<void> {
  const { client, hosts } = testbed;
  /** The journal grows. */
  const slackBytes = 4 * MiB;
  await client.call('POST /v1/vms/:vm/stop', { vm: vmName, body: { force: true } });
  await client.call('DELETE /v1/vms/:vm', { vm: vmName, query: { purge: true } });
  await client.call('DELETE /v1/images/:image', { image: isoName });
  await testbed.until('all space has returned', async () => {
    for (const { name, devices } of await client.hosts()) {
      if (devices.some(({ components }) => components > 0)) return `${name} keeps components`;
    }
    const more = hosts.map((host, index) => usedBytes(host) - (before[index] ?? 0));
    if (Math.max(...more) > slackBytes) return `the hosts use ${more.join(', ')} bytes more`;
    return (await objectProblem(testbed)) ?? processProblem(testbed, null);
  });
}
