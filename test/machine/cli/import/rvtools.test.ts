// `holdfast cluster plan`: reading RVTools exports, the verdicts, and the size of the cluster.

import { truncateSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { convertDefinition } from '../../../../src/import/convert.ts';
import type { RehearsedCase } from '../../../../src/model/ha/rehearsal.ts';
import type { MovePlan } from '../../../../src/planning/plan.ts';
import { exampleExport, exampleSheets, workbookOf } from '../../../support/import/rvtools.ts';
import { withoutRehearsalWorkers } from '../rehearsal-thread.ts';
import { runCaptured, testFolder } from '../run-cli.ts';

type Files = Record<string, string | Uint8Array>;
type Fields = Record<string, string | number>;

const GiB = 2 ** 30;
const os = 'OS according to the configuration file';
const times = <Item>(length: number, make: (at: number) => Item) =>
  Array.from({ length }, (_, at) => make(at));
const csv = (...rows: Fields[]) => [Object.keys(rows[0]!), ...rows.map(Object.values)].join('\n');
const vm = (more: Fields = {}) => ({ VM: 'a', CPUs: 2, Memory: 4096, [os]: 'Debian', ...more });
const disk = (more: Fields = {}) => ({ VM: 'a', 'Capacity MiB': 1024, ...more });
const codes = ({ vms }: MovePlan) => vms.map((it) => it.findings.map(({ code }) => code).join());

/** A key without a dot is the name of a sheet. */
function folderOf(files: Files): string {
  const folder = testFolder();
  for (const [name, content] of Object.entries(files))
    writeFileSync(join(folder, name.includes('.') ? name : `RVTools_tab${name}.csv`), content);
  return folder;
}

function run(source: Files | string, options = '') {
  const path = typeof source === 'string' ? source : folderOf(source);
  return runCaptured(['cluster', 'plan', path, ...options.split(' ').filter(Boolean)]);
}

async function plan(source: Files | string, options = '') {
  const { out, err } = await run(source, `--json ${options}`);
  expect(err).toBe('');
  return JSON.parse(out) as MovePlan & { rehearsal: RehearsedCase[] };
}

describe('reading', () => {
  const sheets = exampleSheets();
  const each = (change: (text: string, sheet: string) => string | Uint8Array): Files =>
    Object.fromEntries(Object.entries(sheets).map(([name, text]) => [name, change(text, name)]));
  const internal: Fields = {
    VM: 'VMName',
    'VM ID': 'ObjectID',
    Disks: 'NumVirtualDisks',
    [os]: 'OS',
    'Shared Bus': 'ControllerSharedBus',
    'Disk Mode': 'Mode',
    'FT State': 'FaultToleranceState',
    Network: 'Name',
  };
  const old = Object.entries(sheets).map(([name, text]) => [
    `tab${name}`,
    text.replaceAll('MiB', 'MB'),
  ]);

  it.each<[string, Files]>([
    [
      'a workbook',
      { 'a.xlsx': workbookOf({ 'vInfo (2)': csv(vm()), ...sheets }), '~$a.xlsx': 'lock' },
    ],
    ['an old workbook', { 'a.xlsx': workbookOf(Object.fromEntries(old)) }],
    [
      'a German Excel',
      each(
        (text) =>
          `sep=;\r\n${text
            .replaceAll(',', ';')
            .replace(/(?<=;\d+)(?=(\d{3})+;)/g, '.')
            .replaceAll('True', 'WAHR')
            .replaceAll('False', 'FALSCH')}`,
      ),
    ],
    [
      'UTF-16 with tabs',
      each((text) => Buffer.from(`\ufeff${text.replaceAll(',', '\t')}`, 'utf16le')),
    ],
    [
      'internal column names',
      each((text, sheet) =>
        text.replace(/.*/, (head) =>
          head.replace(/[^,]+/g, (it) => `${sheet}${internal[it] ?? it.replaceAll(' ', '')}`),
        ),
      ),
    ],
    [
      'pasted text',
      each((text) => text.replaceAll(' ', '\u00a0').replaceAll('16384', '1.6384E+04')),
    ],
    ['an export that is appended to itself', each((text) => text + text)],
    ['the same export twice', { 'a.xlsx': workbookOf(sheets), 'b.xlsx': workbookOf(sheets) }],
  ])('gives the same plan for %s', async (_, files) => {
    const { notes: _notes, ...expected } = await plan(exampleExport);
    expect(expected.totals).toMatchObject({ vms: 18, blocked: 3, memoryBytes: 376 * GiB });
    expect(await plan(files)).toMatchObject(expected);
  });

  it('keeps apart the VMs of two vCenters with the same name and id', async () => {
    const at = (server: string) => ({ 'VM ID': 'vm-1', 'VI SDK Server': server, Cluster: 'P' });
    const files = {
      vInfo: csv(vm(at('x')), vm(at('y'))),
      vDisk: csv(disk({ ...at('y'), Raw: 'True' }), disk({ ...at('x'), Raw: 'False' })),
    };
    expect(codes(await plan(files))).toEqual(['', 'raw-device,name-clash']);
    expect(codes(await plan(files, '--cluster y/p'))).toEqual(['raw-device']);
    expect((await run(files, '--cluster Q')).err).toContain('It has x/P, y/P.');
  });

  it('calls no VM ready whose disks it cannot tell', async () => {
    const twin = vm({ Disks: 2, 'Provisioned MB': 4096 });
    const found = await plan({ vInfo: csv(twin, twin), vDisk: csv(disk()) });
    expect(found.totals).toMatchObject({ ready: 0, attention: 2, diskBytes: 8 * GiB });
    expect(found.notes).toEqual([expect.stringContaining('1 row of vDisk')]);
    expect(found.unchecked).toContain('snapshots: no usable sheet vSnapshot');
  });

  it('filters by power state', async () => {
    expect((await plan(exampleExport, '--power off')).totals).toMatchObject({ vms: 2, running: 0 });
    expect((await plan(exampleExport, '--power on --cluster Test')).totals.vms).toBe(1);
  });

  it('reads Windows-1252, and prints no control characters', async () => {
    const vInfo = Buffer.from(csv(vm({ VM: 'Büro\x80\x1b[2J' })), 'latin1');
    const { out } = await run({ vInfo }, '--details');
    expect(out).toContain('Büro€');
    expect(out).not.toContain('\x1b');
  });

  const book = (text: string, options = {}) => ({ 'a.xlsx': workbookOf({ vInfo: text }, options) });
  const flipped = workbookOf(sheets, { level: 0 });
  flipped.write('9', flipped.indexOf('16384'));
  const inflated = workbookOf(sheets, { level: 0 });
  inflated.writeUInt32LE(2 ** 30, inflated.indexOf('PK\x01\x02') + 24);

  it.each<[string, Files]>([
    ['row 2, column Memory: expected a whole number', { vInfo: csv(vm({ Memory: '4 GB' })) }],
    ['found "4.096"', book(csv(vm({ Memory: 4.096 })))],
    ['expected True or False', { vInfo: csv(vm({ Template: 'maybe' })) }],
    ['expected 4 fields, found 5', { vInfo: csv(vm({ VM: 'a,1' })) }],
    ['expected 4 fields, found 3', { vInfo: csv(vm()).slice(0, -9) }],
    ['Quote Not Closed', { vInfo: csv(vm({ VM: '"a' })) }],
    ['lists no VM', { vInfo: 'VM,CPUs,Memory' }],
    ['no sheet vInfo', { vDisk: csv(disk()) }],
    ['is damaged', { 'a.xlsx': workbookOf(sheets).subarray(0, 2000) }],
    ['wrong checksum', { 'a.xlsx': flipped }],
    ['unpacks to more', { 'a.xlsx': inflated }],
    ['stray cell', book(csv(vm()), { tail: '<row r="99999"><c r="XFD99999"><v>1</v></c></row>' })],
    ['or is encrypted', { 'a.xlsx': Buffer.from('d0cf11e0a1b11ae1', 'hex') }],
    ['has neither', {}],
  ])('refuses with: %s', async (text, files) => {
    expect(await run(files)).toEqual({ status: 2, out: '', err: expect.stringContaining(text) });
  });

  it('refuses a huge file unread', async () => {
    const file = join(folderOf({ 'a.csv': '' }), 'a.csv');
    truncateSync(file, 5 * GiB);
    expect((await run(file)).err).toContain('is larger than');
  });
});

describe('verdicts', () => {
  it.each<[code: string, verdict: string, info: Fields, disk?: Fields, sheets?: Files]>([
    ['srm-placeholder', 'skipped', { 'SRM Placeholder': 'True' }],
    ['ft-secondary', 'skipped', { 'FT State': 'running', 'FT Role': 2 }],
    ['unreachable', 'blocked', { 'Connection state': 'orphaned' }],
    ['size', 'blocked', { CPUs: 256 }],
    ['encrypted', 'blocked', { Encrypted: 'True' }],
    ['shared-disk', 'blocked', {}, { 'Sharing mode': 'sharingMultiWriter' }],
    ['disk-too-large,large-disk', 'blocked', {}, { 'Capacity MiB': 63 * 2 ** 20 }],
    ['fault-tolerance', 'attention', { 'FT State': 'running', 'FT Role': 1 }],
    ['tpm,windows', 'attention', { [os]: 'Microsoft Windows 11 (64-bit)' }],
    ['old-windows,windows', 'attention', { [os]: 'Microsoft Windows Server 2003 (32-bit)' }],
    ['needs-convert', 'attention', { Firmware: 'efi' }],
    ['other-guest', 'attention', { [os]: 'FreeBSD 13' }],
    ['suspended', 'attention', { Powerstate: 'suspended' }],
    [
      'nonpersistent-disk,independent-disk',
      'attention',
      {},
      { 'Disk Mode': 'independent_nonpersistent' },
    ],
    [
      'object-datastore',
      'attention',
      {},
      { Path: '[s] a.vmdk' },
      { vDatastore: 'Name,Type\ns,vsan' },
    ],
    ['passthrough', 'attention', {}, {}, { vUSB: 'VM;Device Type\na;Dongle' }],
    // vSphere sets this for ordinary vmxnet3 cards.
    ['', 'ready', {}, {}, { vNetwork: 'VM,Direct Path IO\na,True' }],
    ['', 'ready', { [os]: 'CentOS 7' }, { Controller: 'AHCI' }],
  ])('finds "%s": %s', async (code, verdict, info, ofDisk = {}, sheets = {}) => {
    const found = await plan({ vInfo: csv(vm(info)), vDisk: csv(disk(ofDisk)), ...sheets });
    expect([codes(found), found.vms[0]?.verdict]).toEqual([[code], verdict]);
  });

  it.each([
    [0, 1],
    [16, 8],
    [17, 1],
    [1, 9],
  ])('agrees with the import on %i disks and %i cards', async (Disks, NICs) => {
    const VM = '(Büro) a%2fb';
    const vmx = [
      `config.version = "8"\nvirtualHW.version = "19"\nmemSize = "4096"\ndisplayName = "${VM}"`,
      ...times(Disks, (at) => `sata0:${at}.present = "TRUE"\nsata0:${at}.fileName = "${at}.vmdk"`),
      ...times(NICs, (at) => `ethernet${at}.present = "TRUE"`),
    ].join('\n');
    const [found] = (await plan({ vInfo: csv(vm({ VM, Disks, NICs })) })).vms;
    if (found?.verdict === 'blocked') expect(() => convertDefinition(vmx)).toThrow(/^The VM has/);
    else expect(convertDefinition(vmx).vm.name).toBe(found?.newName);
  });

  it('leaves a name and a MAC address to the VM that runs', async () => {
    const rows = ['A', 'a', 'a-2'].map((VM, at) => ({
      VM,
      Powerstate: at ? 'poweredOn' : 'poweredOff',
    }));
    const vNetwork = 'VM,Mac Address\nA,00:50:56:00:00:0A\na,00:50:56:00:00:0a';
    const found = await plan({
      vInfo: csv(...rows.map(vm)),
      vDisk: csv(...rows.map(disk)),
      vNetwork,
    });
    expect(found.vms.map(({ newName }) => newName)).toEqual(['A-3', 'a', 'a-2']);
    expect(codes(found)).toEqual(['duplicate-identity,name-clash', '', '']);
  });
});

describe('sizing', () => {
  const estate = (memoriesGiB: number[], diskGiB = 1) => ({
    vInfo: csv(
      ...memoriesGiB.map((it, at) =>
        vm({ VM: `vm${at}`, CPUs: 4, Memory: it * 1024, 'Provisioned MiB': diskGiB * 1024 }),
      ),
    ),
  });
  const alike = (count: number, diskGiB = 1) =>
    estate(
      times(count, () => 16),
      diskGiB,
    );
  const hosts = '--host-cpus 8 --host-memory 96G';

  // A cluster of four such hosts admits 15 of these VMs, and refuses the next: test/machine/manual/planning.test.ts.
  it.each<[number, string, string, Files]>([
    [4, 'memory', '', alike(15)],
    [5, 'memory', '', alike(16)],
    [13, 'memory', '', estate(times(12, () => 50))],
    [4, 'memory', '--host-storage 2T', alike(12, 200)],
    [5, 'storage', '--host-storage 2T', alike(13, 200)],
    [3, 'policy', '', alike(1)],
    [5, 'policy', '--policy mirror-3', alike(1)],
    [7, 'cpus', '--vcpu-ratio 1', alike(12)],
    [4, 'memory', '', estate([80, ...times(20, () => 8)])],
  ])('needs %i hosts for the %s %s', async (count, limitedBy, options, files) => {
    const { size } = await plan(files, `${hosts} --rehearse none ${options}`);
    expect(size).toMatchObject({ hosts: count, limitedBy, problem: null });
  });

  it('names the least storage with which its hosts are enough', async () => {
    const sized = async (more: string) =>
      (await plan(alike(12, 200), `${hosts} --rehearse none ${more}`)).size;
    const neededGiB = Math.ceil((await sized(''))!.neededHostStorageBytes! / GiB);
    expect((await sized(`--host-storage ${neededGiB}G`))?.hosts).toBe(4);
    expect(await sized(`--host-storage ${neededGiB - 1}G`)).toMatchObject({
      hosts: 5,
      withOneFewer: expect.stringContaining('rebuilding'),
    });
  });

  it('says when one cluster is not enough', async () => {
    expect((await run(alike(2000), hosts)).out).toContain('at least 377 hosts');
  });

  it('makes room for blocked VMs on request, unless no host could hold them', async () => {
    const found = await plan(exampleExport, `${hosts} --rehearse none --include-blocked`);
    expect(found.vms[7]?.findings[0]).toEqual({ code: 'exceeds-host', detail: '16 vCPUs' });
    expect(found.size?.vms).toBe(16);
  });

  it('is confirmed by rehearsals of enough hosts, and of one too few', async () => {
    withoutRehearsalWorkers();
    const files = estate([50, 50, 50]);
    expect(await plan(files, hosts)).toMatchObject({
      size: { hosts: 4 },
      rehearsal: [{ ok: true }],
    });
    const { size, rehearsal } = await plan(files, `${hosts} --hosts 3`);
    const down = rehearsal[0]?.vms.filter(({ outcome }) => outcome === 'down');
    expect(down).toMatchObject([{ weakness: { cause: 'capacity', cures: [] } }]);
    expect(size?.problem).toContain(`VM ${down?.[0]?.name} would be down`);
  });
});
