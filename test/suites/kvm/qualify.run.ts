// `cluster qualify` on three hosts that each have their own kernel. It must pass them while they are healthy, and name each
// planted fault and nothing else. The steps build on each other. The replies are kept in build/qualify/.

import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterAll, afterEach, expect, it, vi } from 'vitest';
import { type StepName, stepNames, steps } from '../../../src/model/qualification/steps.ts';
import type {
  Qualification,
  QualificationRequest,
} from '../../../src/schema/cluster/qualification.ts';
import type {
  QualificationFinding,
  QualificationReport,
} from '../../../src/schema/cluster/qualification-report.ts';
import { Rack, serialPrefix, storageMtu } from './rack.ts';

vi.setConfig({ testTimeout: 3_600_000 });

const rack = new Rack();
const [h1, h2, h3] = rack.servers;
const { api } = h1.machine;
const replies = join(import.meta.dirname, '../../../build/qualify');
const all = [1, 2, 3];
const withoutGuests: StepName[] = ['links', 'devices', 'processors', 'networks', 'doctor'];

/** The machines lack OVMF and swtpm, a time daemon, bonds and smartd. */
const baseline = ['qemu', 'clock', 'bonds', 'smartd'].map((check) => ({
  ...{ code: 'doctor', severity: 'warning', hosts: all },
  check,
}));

/** Keeps one finding for each check of `doctor` and severity. The machines' packages decide how many causes it has. */
function folded(report: QualificationReport): QualificationReport {
  const isFirst = ({ check, severity }: QualificationFinding, index: number): boolean =>
    check === undefined ||
    report.findings.findIndex((it) => it.check === check && it.severity === severity) === index;
  return { ...report, findings: report.findings.filter(isFirst) };
}

const privateWords = new RegExp(
  String.raw`\b(h[123]|br0|eth\d|sda|nvme\d\w*)\b|10\.9\.\d|10\.0\.2\.15|52:54:|/(mnt|var|run|dev)/|data-[ab]\b|${serialPrefix}`,
);

const untilReady = () =>
  h1.machine.until('the hosts are connected, and have opened their devices', async () =>
    (await api.hosts()).every(
      ({ state, storage, capabilities, devices }) =>
        ['master', 'connectedToMaster'].includes(state) &&
        storage === 'reachable' &&
        devices.every(({ problem }) => problem === null) &&
        Boolean(capabilities?.machineTypes.length),
    ),
  );

/** `attend` does what the run asks of the user. */
async function qualify(
  name: string,
  body: QualificationRequest,
  attend?: (waitsFor: Qualification['waitsFor']) => Promise<void>,
): Promise<QualificationReport> {
  await untilReady();
  const { id } = await api.call('POST /v1/qualifications', { body });
  mkdirSync(replies, { recursive: true });
  for (; ; await sleep(10_000)) {
    const reply = await h1.machine.until('h1 answers', () =>
      api.call('GET /v1/qualifications/:id', { id }),
    );
    writeFileSync(join(replies, `${name}.json`), `${JSON.stringify(reply, null, 2)}\n`);
    expect(JSON.stringify(reply.report)).not.toMatch(privateWords);
    if (reply.report.outcome !== 'running') return folded(reply.report);
    await attend?.(reply.waitsFor);
  }
}

const stepsThatPassed = (report: QualificationReport): StepName[] =>
  report.steps.flatMap(({ step, status }) => (['passed', 'warning'].includes(status) ? step : []));

async function expectNothingLeft(): Promise<void> {
  expect(await api.call('GET /v1/vms')).toEqual([]);
  expect(await api.call('GET /v1/objects')).toEqual([]);
  const leftovers = `find /var/lib/holdfast /mnt -name 'qualify-*' -o -name '.holdfast-speed*'
    pgrep --list-full --full '[q]emu-' || true`;
  for (const { machine } of rack.servers) expect(await machine.sh(leftovers)).toBe('');
}

const lossWarnings = async () =>
  (await api.cluster()).warnings.filter(({ code }) => code === 'device-loses-writes');

afterEach(async ({ task }) => {
  if (task.result?.state !== 'fail') return;
  for (const { name, machine } of rack.servers) {
    const logs = await machine.run('journalctl --lines 40 --output cat');
    console.error(`${name}:\n${machine.console().slice(-1000)}\n${logs.out}`);
  }
});
afterAll(() => rack.remove());

it('boots three machines on one switch', async () => {
  await rack.install();
  await Promise.all(rack.servers.map((server) => server.powerOn()));
  await untilReady();
});

it('passes healthy hosts in all harmless steps, on KVM', async () => {
  const report = await qualify('healthy', {});
  expect(stepsThatPassed(report)).toEqual(
    stepNames.filter((step) => steps[step].level === 'harmless'),
  );
  expect(report.guests).toMatchObject(all.map((host) => ({ host, accelerator: 'kvm' })));
  expect(report.migrations.map(({ to }) => to)).toEqual([2, 3, 1]);
  expect(report.networks).toMatchObject([0, 20, 30].map((vlan) => ({ vlan, reached: all })));
  expect(report.links.map(({ pathMtu }) => pathMtu)).toEqual(
    [storageMtu, 1500].flatMap((mtu) => Array(6).fill(mtu)),
  );
  expect(report.devices.filter(({ device }) => device > 1).flatMap(({ drives }) => drives)).toEqual(
    all
      .flatMap(() => ['QEMU HARDDISK', 'QEMU NVMe Ctrl'])
      .map((model) => ({ model, firmware: expect.any(String), writeCache: 'write back' })),
  );
  await expectNothingLeft();
  expect(report).toMatchObject({ outcome: 'passed', findings: baseline });
  expect(report.findings[1]?.text).toContain('no time daemon keeps the clock synchronised');
});

it('names a slow drive', async () => {
  await h2.makeDrive('a', 'slow');
  const report = await qualify('slow-drive', { only: withoutGuests });
  await h2.makeDrive('a', 'honest');
  const text = expect.stringContaining('much slower than similar devices');
  const findings = [{ code: 'device-slow', hosts: [2], device: 2, text }, ...baseline];
  expect(report).toMatchObject({ outcome: 'passed', findings });
});

it('names a switch port with a small MTU', async () => {
  await h3.setStoragePortMtu(1500);
  const report = await qualify('small-mtu', { only: withoutGuests });
  await h3.setStoragePortMtu(storageMtu);
  // A Linux bridge allows four bytes more, for a VLAN tag.
  const text = expect.stringMatching(/storage network .* more than 1504 bytes/);
  const findings = [{ code: 'link-mtu', hosts: [3], text }, ...baseline];
  expect(report).toMatchObject({ outcome: 'failed', findings });
});

it('names a switch port that lacks a VLAN', async () => {
  await h2.dropVlan(20);
  const report = await qualify('missing-vlan', { only: withoutGuests });
  await h2.passAllVlans();
  const text = expect.stringContaining('VLAN 20:');
  const findings = [{ code: 'network-missing', hosts: [2], text }, ...baseline];
  expect(report).toMatchObject({ outcome: 'failed', findings });
  expect(report.networks.map(({ missing }) => missing)).toEqual([[], [2], []]);
});

it('passes a load and a drill of each host, and leaves nothing behind', async () => {
  const request = { disruptive: true, loadMs: 20_000, only: ['load', 'drills'] } as const;
  const report = await qualify('disruptive', request);
  expect(report).toMatchObject({ outcome: 'passed', findings: [] });
  expect(stepsThatPassed(report)).toEqual(['guests', 'load', 'drills']);
  expect(report.load?.writes).toBeGreaterThan(0);
  expect(report.leases?.marginMs).toBeGreaterThan(0);
  expect(report.failovers).toMatchObject(
    all.map((host) => ({ host, runsAfterMs: expect.any(Number) })),
  );
  await expectNothingLeft();
});

it('names a drive that lies about flushes, and not the honest one beside it', async () => {
  let isCut = false;
  const report = await qualify('lying-drive', { pullPower: 'h3' }, async (waitsFor) => {
    if (waitsFor === 'return' && !h3.machine.isOn) await h3.powerOn();
    if (waitsFor !== 'cut' || isCut) return;
    isCut = true;
    // Only now, because a run waits long for a drive that has lost the whole test file.
    await h3.makeDrive('b', 'lying');
    const writtenAt = () => h3.machine.sh('stat --format %y /mnt/data-b/qualify-*');
    const times = new Set<string>();
    await h3.machine.until('it has lied', async () => times.add(await writtenAt()).size > 3);
    await h3.cutPower();
  });
  const findings = [{ code: 'writes-lost', hosts: [3], device: 3 }];
  expect(report).toMatchObject({ outcome: 'failed', findings });
  const tested = report.devices.filter(({ host }) => host === 3);
  expect(tested.map(({ cuts }) => cuts)).toEqual([1, 1, 1]);
  expect(tested.map(({ lostWrites }) => lostWrites > 0)).toEqual([false, false, true]);
  await expectNothingLeft();
});

it('warns of that drive until it is accepted', async () => {
  const [host, device] = ['h3', '/mnt/data-b'];
  expect(await lossWarnings()).toMatchObject([
    { subjects: [{ name: host }], text: expect.stringContaining(device) },
  ]);
  await api.call('POST /v1/hosts/:host/devices/:device/accept', { host, device });
  await h1.machine.until('the warning has ended', async () => (await lossWarnings()).length === 0);
});
