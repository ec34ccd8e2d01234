// Writes the move file of a plan, which `holdfast vm import --file` reads. See docs/operating/move.md.

import { taggableRange } from '../model/network/vlan-ranges.ts';
import { printable } from '../model/text/printable.ts';
import type { AssessedVm } from './assessment.ts';
import { findingKinds } from './findings.ts';
import type { SourceVm } from './rvtools/inventory.ts';

/** No export knows the bridges of the new hosts. The import refuses this word. */
export const bridgePlaceholder = 'BRIDGE';
const vmsPerWave = 20;
/** For the VMs whose files the import cannot read where they are. */
const exportWave = 'export';

export interface MovedVm {
  readonly source: SourceVm;
  readonly assessed: AssessedVm;
}

const head = `# A move file. Replace each ${bridgePlaceholder} by a bridge of the new hosts, and arrange the waves. Then:
#   holdfast vm import --file FILE --dry-run
#   holdfast vm import --file FILE --wave 1 --try
#   holdfast vm import --file FILE --wave 1`;

/** JSON's strings are YAML's too, apart from the characters that YAML takes for line ends or forbids. */
function scalar(text: string): string {
  if (/^[a-z][\w.-]*$/i.test(text) && !/^(true|false|null|yes|no|on|off)$/i.test(text)) return text;
  return JSON.stringify(text).replace(
    /[\u007f-\u009f\u2028\u2029\ufeff]/g,
    (it) => `\\u${it.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

const comment = (text: string): string => `# ${printable(text)}`;
const needsExport = ({ disks }: SourceVm): boolean => disks.some(({ isObject }) => isObject);

export function moveFileText(all: readonly MovedVm[]): string {
  const vms = all.filter(({ assessed }) => assessed.verdict !== 'skipped');
  const maps = new Maps();
  const isHeld = ({ source, assessed }: MovedVm): boolean =>
    assessed.verdict === 'blocked' || (source.file === null && !needsExport(source));
  const moved = vms.filter((vm) => !isHeld(vm));
  const entries = wavesOf(moved).flatMap(([wave, vm]) => entryLines(vm, wave, maps));
  const held = vms
    .filter(isHeld)
    .flatMap((vm) =>
      entryLines(vm, 'later', maps).map((line) => (line.startsWith('#') ? line : `# ${line}`)),
    );
  const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);
  const heldHead =
    '# These cannot be imported as they are. Once one can, remove the # before its keys.';
  return `${[
    head,
    ...['', 'datastores:', ...indented(maps.datastoreLines)],
    ...['', 'networks:', ...indented(maps.networkLines)],
    ...['', 'vms:', ...indented(entries)],
    ...(held.length === 0 ? [] : ['', ...indented([heldHead, ...held])]),
  ].join('\n')}\n`;
}

/** The VMs that are off come first, because they cost no outage. Then come the easy ones of each cluster. */
function wavesOf(vms: readonly MovedVm[]): (readonly [wave: string, vm: MovedVm])[] {
  const readable = vms.filter(({ source }) => !needsExport(source));
  const running = readable
    .filter(({ assessed }) => assessed.runs)
    .toSorted(
      (a, b) => Number(a.assessed.verdict !== 'ready') - Number(b.assessed.verdict !== 'ready'),
    );
  const clusterOf = ({ source }: MovedVm): string => `${source.vcenter}/${source.cluster}`;
  const groups = [
    readable.filter(({ assessed }) => !assessed.runs),
    ...[...new Set(running.map(clusterOf))].map((one) =>
      running.filter((vm) => clusterOf(vm) === one),
    ),
  ];
  let wave = 0;
  return [
    ...groups.flatMap((group) =>
      group.map((vm, index) => [String(index % vmsPerWave === 0 ? ++wave : wave), vm] as const),
    ),
    ...vms.filter(({ source }) => needsExport(source)).map((vm) => [exportWave, vm] as const),
  ];
}

function entryLines({ source, assessed }: MovedVm, wave: string, maps: Maps): string[] {
  const { newName, findings, runs } = assessed;
  const isExported = needsExport(source);
  const remarks = findings
    .filter(({ code }) => findingKinds[code].verdict !== 'ready')
    .filter(({ code }) => !['object-datastore', 'name-clash', 'needs-convert'].includes(code))
    .map(({ code, detail }) => {
      const { title, advice } = findingKinds[code];
      return `${source.name}: ${title}${detail === null ? '' : ` (${detail})`}. ${advice}`;
    });
  if (isExported)
    remarks.push(
      `${source.name}: The import cannot read disks on vSAN or vVols. Shut the VM down, and export it to this OVA with its MAC addresses and UUID.`,
      'For a shorter outage, move it to an NFS datastore with Storage vMotion instead, and name its .vmx file there.',
    );
  else if (source.file === null)
    remarks.push(`${source.name}: The column "Path" of vInfo does not name its .vmx file.`);
  const where = isExported ? `exports/${newName}.ova` : maps.sourceOf(source);
  const cold = runs ? whyCold(source) : null;
  const networks = maps.ownNetworks(source);
  // One mapping serves all folders of a datastore.
  const folders = source.disks.flatMap(
    ({ missingFile }) => /^\/vmfs\/volumes\/[^/]+|^.+(?=\/)/.exec(missingFile)?.[0] ?? [],
  );
  const mapDisk = [...new Set(folders)].map((it) => `    ${scalar(it)}: FOLDER`);
  return [
    ...remarks.map(comment),
    `- source: ${scalar(where)}`,
    `  name: ${scalar(newName)}`,
    `  wave: ${wave}`,
    ...(findings.some(({ code }) => code === 'needs-convert') ? ['  convert: true'] : []),
    ...(cold === null ? [] : [`  warm: false ${comment(cold)}`]),
    ...(mapDisk.length === 0 ? [] : ['  mapDisk:', ...mapDisk]),
    ...(networks.length === 0 ? [] : ['  networks:', ...networks.map((it) => `    ${it}`)]),
  ];
}

function whyCold(vm: SourceVm): string | null {
  if (needsExport(vm)) return 'an OVA is exported while the VM is off';
  if (vm.disks.some(({ isOnVmfs6 }) => isOnVmfs6))
    return 'VMFS 6 locks the disks of a running VM; on NFS it could be copied warm';
  const independent = vm.disks.find(({ isIndependent }) => isIndependent);
  return independent ? `VMware takes no snapshot of the independent ${independent.label}` : null;
}

/** The datastores and networks that the entries name. */
class Maps {
  readonly datastoreLines: string[] = [];
  readonly networkLines: string[] = [];
  /** By its id: the name of a datastore in the file. */
  readonly #datastores = new Map<string, string>();
  /** By the name of a network: its line in the map. */
  readonly #networks = new Map<string, string>();

  sourceOf({ file }: SourceVm): string {
    if (file === null) return '[DATASTORE] FOLDER/VM.vmx';
    const { datastore, path } = file;
    const known = this.#datastores.get(datastore.id);
    if (known !== undefined) return `[${known}] ${path}`;
    const taken = new Set(this.#datastores.values());
    const plain = datastore.name.replaceAll(']', ')') || 'datastore';
    let name = plain;
    for (let number = 2; taken.has(name); number++) name = `${plain}-${number}`;
    this.#datastores.set(datastore.id, name);
    const remark = datastore.remark === '' ? '' : ` ${comment(datastore.remark)}`;
    this.datastoreLines.push(`${scalar(name)}: ${scalar(datastore.location)}${remark}`);
    return `[${name}] ${path}`;
  }

  /** Enters the VM's networks in the map. Returns the lines for those that the map has with another VLAN. */
  ownNetworks(vm: SourceVm): string[] {
    const lines = new Map<string, string>();
    for (const { network, portGroupId, vlan } of vm.nics) {
      // A .vmx file names a distributed port group by its id, and an OVA by its name.
      const key = (needsExport(vm) ? '' : portGroupId) || network;
      const isTagged = /^\d+$/.test(vlan) && Number(vlan) >= 1 && Number(vlan) <= 4094;
      const vlanRemark =
        vlan === '' ? 'add ,vlan=N if it has a VLAN' : `its VLAN is given as ${vlan}`;
      const remarks = [key !== network && network, !isTagged && vlan !== '0' && vlanRemark].filter(
        Boolean,
      );
      const remark = remarks.length === 0 ? '' : ` ${comment(remarks.join('; '))}`;
      const to = `${bridgePlaceholder}${isTagged ? `,vlan=${Number(vlan)}` : trunkOption(vlan)}`;
      if (key !== '') lines.set(key, `${scalar(key)}: ${to}${remark}`);
    }
    return [...lines].flatMap(([key, line]) => {
      if (this.#networks.has(key)) return this.#networks.get(key) === line ? [] : line;
      this.#networks.set(key, line);
      this.networkLines.push(line);
      return [];
    });
  }
}

/** For a port group that passes tagged frames: a standard one has VLAN 4095, and a distributed one a list of ranges. */
function trunkOption(vlan: string): string {
  const list = vlan === '4095' ? '0-4094' : vlan.replaceAll(' ', '');
  if (!/^\d+(-\d+)?(,\d+(-\d+)?)*$/.test(list)) return '';
  const ranges = list.split(',').flatMap((range) => {
    const [first = 0, last] = range.split('-').map(Number);
    return taggableRange(first, last);
  });
  return ranges.length === 0 ? '' : `,vlans=${ranges.join()}`;
}
