// The plan of `apply` as text, with the keys and values of the VM file.

import { limitsText } from '../../model/disk-limits.ts';
import { hostSourcesOf, publicSource } from '../../model/images/image.ts';
import { ruleText } from '../../model/network/rule-text.ts';
import { deviceBuses } from '../../model/passthrough/host-device.ts';
import { policyText, type StoragePolicy } from '../../model/policy.ts';
import { formatDuration, formatSize } from '../../model/quantities.ts';
import { cpusOf } from '../../model/vm/machine-settings.ts';
import { vlanTexts } from '../../model/vm/nic.ts';
import { fileKeyOf, wordOf } from '../../model/vm/settings/words.ts';
import type { HostAffinity } from '../../model/vm/vm.ts';
import type { VmPlanReply } from '../../schema/vm/plan.ts';
import type { ImportPlan } from '../images/import.ts';
import type { Io } from '../shell/io.ts';
import { inline } from '../shell/terminal.ts';
import { topologyText } from '../tables/machine.ts';
import { rankedHosts } from '../tables/vm.ts';
import { nicText, securityParts } from '../tables/vm-devices.ts';
import type { GroupStep } from './group-steps.ts';
import type { Step } from './steps.ts';

const actionWords = { create: 'create', update: 'update', none: 'unchanged', refuse: 'refused' };
const actionColors = { create: 'green', update: 'yellow', none: 'reset', refuse: 'red' } as const;

type Changing = { readonly differences?: VmPlanReply['differences'] };

const isDestructive = ({ differences = [] }: Changing): boolean =>
  differences.some(({ destructive }) => destructive);

export function planText(io: Io, steps: readonly Step[]): string {
  return steps
    .map(({ plan: { name, action, differences, notes }, request }) => {
      const lines = [
        ...(action === 'create'
          ? creationLines(request)
          : differences.map(
              (one) => differenceLine(one) + (one.loss ? ` (destructive: ${one.loss})` : ''),
            )),
        ...notes.map((note) => `note: ${note}`),
      ];
      const verb =
        action === 'update' && isDestructive({ differences })
          ? io.style('red', 'update (destructive)')
          : io.style(actionColors[action], actionWords[action]);
      const head = `VM ${name}: ${verb}`;
      return `${[head, ...lines].map(inline).join('\n  ')}\n`;
    })
    .join('');
}

export function groupPlanText(io: Io, steps: readonly GroupStep[]): string {
  return steps
    .map(({ group, action, before }) => {
      const head = `Firewall group ${group.name}: ${io.style(actionColors[action], actionWords[action])}`;
      const lines = ruleLines(before?.rules.map(ruleText) ?? [], group.rules.map(ruleText));
      return `${[head, ...lines].map(inline).join('\n  ')}\n`;
    })
    .join('');
}

/** The order of rules matters, so each has its position, and one that has moved is shown as removed and added. */
function ruleLines(before: readonly string[], after: readonly string[]): string[] {
  const kept: number[] = [];
  const added = after.flatMap((rule, at) => {
    const found = before.indexOf(rule, (kept.at(-1) ?? -1) + 1);
    if (found < 0) return `+ ${at + 1}: ${rule}`;
    kept.push(found);
    return [];
  });
  const removed = before.flatMap((rule, at) => (kept.includes(at) ? [] : `- ${at + 1}: ${rule}`));
  return [...removed, ...added];
}

type Outcome = Pick<Step, 'errors'> & Pick<VmPlanReply, 'action'> & Changing;

export function summaryText(steps: readonly Outcome[], dryRun: boolean): string {
  const fine = steps.filter(({ errors }) => errors.length === 0);
  const [create, update, none] = ['create', 'update', 'none'].map(
    (action) => fine.filter((step) => step.action === action).length,
  );
  const risky = fine.filter(isDestructive).length;
  const ofThem = risky > 0 ? ` (${risky} destructive)` : '';
  if (dryRun)
    return `Dry run: ${create} to create, ${update} to update${ofThem}, ${none} unchanged.\n`;
  const failed = fine.length < steps.length ? `, ${steps.length - fine.length} failed` : '';
  return `${create} created, ${update} updated${ofThem}, ${none} unchanged${failed}.\n`;
}

function creationLines({ body, images }: ImportPlan): string[] {
  const from = (disk: string): string => {
    const image = images.get(disk);
    const source = image?.name ?? image?.path ?? publicSource(hostSourcesOf(body).get(disk) ?? '');
    return source && ` from ${source}`;
  };
  return [
    `cpus: ${body.cpus ?? cpusOf(body.topology)}, memory: ${formatSize(body.memoryBytes)}, boot: ${body.boot}`,
    ...body.disks.map(({ path, image, storage, sizeBytes }, index) => {
      const size = sizeBytes === undefined ? 'a copy' : formatSize(sizeBytes);
      const what = path ?? (image === undefined ? size : `image ${image}`);
      const where = storage === undefined ? '' : ` on storage ${storage}`;
      return `disk${index}: ${what}${where}${from(`disk${index}`)}`;
    }),
    ...(body.nics ?? []).map((nic, index) => {
      const { bridge, privateNetwork } = nic;
      const other = bridge === undefined ? 'user networking' : `bridge ${bridge}`;
      const network = privateNetwork === undefined ? other : `private network ${privateNetwork}`;
      const parts = [network, ...vlanTexts(nic), ...securityParts(nic, true)];
      return `nic${index}: ${parts.join(', ')}`;
    }),
    ...deviceBuses.flatMap((bus) => (body[bus]?.length ? `${bus}: ${body[bus].join(',')}` : [])),
    ...(body.cdrom === undefined ? [] : [`cdrom:${from('cdrom')}`]),
    ...(body.cdrom2 === undefined ? [] : [`cdrom2:${from('cdrom2')}`]),
  ];
}

function differenceLine({ key, from, to }: VmPlanReply['differences'][number]): string {
  return `${fileKeyOf(key)}: ${valueText(key, from)} -> ${valueText(key, to)}`;
}

function valueText(key: string, value: unknown): string {
  if (value === null || value === '' || (Array.isArray(value) && value.length === 0)) return 'none';
  if (key === 'topology') return topologyText(value as object);
  if (key.endsWith('.limits')) return limitsText(value);
  if (key.endsWith('Bytes')) return formatSize(value as number);
  if (key.endsWith('Ms')) return formatDuration(value as number);
  if (key.endsWith('.policy')) return `{${policyText(value as StoragePolicy)}}`;
  if (key.startsWith('nic')) return nicText(value as Parameters<typeof nicText>[0]);
  if (key === 'affinity') {
    const affinity = value as HostAffinity;
    const flags = (['required', 'failback'] as const).filter((flag) => affinity[flag] === true);
    return `${rankedHosts(affinity).join(',')}${flags.length === 0 ? '' : ` (${flags.join(', ')})`}`;
  }
  if (Array.isArray(value)) return value.join(',');
  return typeof value === 'string' ? wordOf(key, value) : JSON.stringify(value);
}
