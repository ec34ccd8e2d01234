// Warnings about devices that run out of space. Each says what takes the space, and gives the step that fits that cause.

import { quote } from 'shlex';
import { type Advice, byHand, run } from '../../../model/facts/advice.ts';
import { type Subject, vmSubject } from '../../../model/facts/subject.ts';
import {
  isFullSoon,
  type Relief,
  type SpaceUsage,
} from '../../../model/monitoring/device-space.ts';
import { rateText, timeLeftText } from '../../../model/monitoring/forecast-text.ts';
import { isVmRecord, ownerText } from '../../../model/names.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { roundSize } from '../../../model/quantities.ts';
import { capitalised } from '../../../model/text/state-words.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import type { DeviceView } from '../../../storage/api/storage.ts';

/** A part of the space or of the growth is named from this share on. */
const minNamedShare = 0.05;
/** Other files are a cause from this share on. */
const minOtherShare = 1 / 3;
/** Below this share of the used space, moving or removing VMs frees next to nothing. */
const minReplicaShare = 0.1;

interface Part {
  readonly label: string;
  readonly amount: number;
  readonly subject?: Subject;
}

export function spaceWarnings(host: string, device: DeviceView): Warning[] {
  const { fill, forecast, usage } = device;
  if (fill === 'ok' && !isFullSoon(forecast)) return [];
  const parts = usage === null ? [] : partsOf(usage);
  const text = [
    `Device ${device.name} of ${host} ${stateText(device)}`,
    ...causeText(device, parts),
    riskText(device),
  ];
  const subjects = parts.flatMap(({ subject }) => subject ?? []);
  const code = fill === 'ok' ? 'device-filling' : 'device-full';
  return [warning(code, text, { advice: spaceSteps(host, device) }, ...subjects)];
}

function stateText({ fill, freeBytes, forecast, usage }: DeviceView): string {
  const left = forecast?.fullInMs ? timeLeftText(forecast.fullInMs) : null;
  if (fill === 'ok' && left !== null)
    return `will be full in ${left}: ${roundSize(forecast?.freeBytes ?? freeBytes)} free`;
  const state = fill === 'full' ? 'full and takes no new disks' : 'nearly full';
  const free = `is ${state}: ${roundSize(freeBytes)} free`;
  if (usage?.rankedBy === 'provisioned') return `${free} of its configured capacity`;
  if (left !== null) return `${free}, enough for ${left} at the present rate`;
  return forecast?.fullInMs === null ? `${free}, and not filling up` : free;
}

function riskText({ fill, components }: DeviceView): string {
  if (components === 0) return 'No VM has data on it';
  const stall =
    'its replicas fall out of sync, and a VM without another replica waits with its writes';
  return fill === 'full'
    ? `Without free space, ${stall}`
    : `A full device takes no new disks. Without free space, ${stall}`;
}

function causeText({ forecast, usage }: DeviceView, parts: readonly Part[]): string[] {
  if (usage === null) return ['What takes the space is not known yet'];
  if (parts.length === 0) return [];
  const isGrowth = usage.rankedBy === 'growth';
  const amountText = (amount: number) =>
    isGrowth ? rateText(amount, forecast?.fullInMs ?? null) : roundSize(amount);
  const named = parts.map(({ label, amount }) => `${label} (${amountText(amount)})`);
  const last = named.pop();
  const list = named.length === 0 ? last : `${named.join(', ')} and ${last}`;
  return [`${isGrowth ? 'The growth comes from' : 'The space is taken by'} ${list}`];
}

function amountOf({ rankedBy }: SpaceUsage, user: SpaceUsage['replicas']): number {
  return rankedBy === 'growth' ? user.bytesPerDay : user.bytes;
}

/** Files that are no VM disks do not count against a configured capacity. */
function otherAmountOf(usage: SpaceUsage): number {
  return usage.rankedBy === 'provisioned' ? 0 : amountOf(usage, usage.otherFiles);
}

/** What takes the space, the largest first. The sum of the disks that are not named comes last. */
function partsOf(usage: SpaceUsage): Part[] {
  const [replicas, others] = [amountOf(usage, usage.replicas), otherAmountOf(usage)];
  const matters = ({ amount }: Part) => amount > 0 && amount >= minNamedShare * (replicas + others);
  const vms = usage.vms
    .map((user): Part => {
      const subject = isVmRecord(user.name) && { subject: vmSubject(user) };
      return { label: ownerText(user.name), amount: amountOf(usage, user), ...subject };
    })
    // Among many equal VMs, the first is named all the same: the advice refers to it.
    .filter((part, index) => matters(part) || (index === 0 && !blamesOtherFiles(usage)));
  const files = [{ label: 'files that are not VM disks', amount: others }].filter(matters);
  const label = usage.rankedBy === 'growth' ? 'new or growing disks' : 'disks';
  const rest = {
    label: vms.length === 0 ? label : `other ${label}`,
    amount: replicas - sum(vms.map(({ amount }) => amount)),
  };
  return [...[...vms, ...files].sort((a, b) => b.amount - a.amount), ...[rest].filter(matters)];
}

function blamesOtherFiles(usage: SpaceUsage): boolean {
  const others = otherAmountOf(usage);
  return others > 0 && others >= minOtherShare * (others + amountOf(usage, usage.replicas));
}

function holdsLittle({ rankedBy, replicas, otherFiles }: SpaceUsage): boolean {
  const usedBytes = replicas.bytes + otherFiles.bytes;
  return rankedBy !== 'provisioned' && replicas.bytes < minReplicaShare * usedBytes;
}

/** First what ends the cause, if there is such a step, and then what makes room. */
function spaceSteps(host: string, device: DeviceView): Advice[] {
  const { name, usage, components } = device;
  if (usage === null) return [measuringStep(host)];
  const isOfFiles = blamesOtherFiles(usage);
  const cause = isOfFiles ? filesStep(host, usage) : guestStep(usage);
  // Until the planners have answered, any step that makes room may be needless.
  if (cause === null)
    return [usage.relief === null ? planningStep(host) : roomStep(host, name, usage, false)];
  const isOnlyStep = components === 0 || usage.relief === null || (isOfFiles && holdsLittle(usage));
  return isOnlyStep ? [cause] : [cause, roomStep(host, name, usage, true)];
}

function measuringStep(host: string): Advice {
  return byHand(
    `Wait a few seconds while ${host} measures what takes the space. If it cannot tell, look there with \`df\` and \`du\``,
  );
}

export function planningStep(host: string): Advice {
  return byHand(`Wait a few seconds while ${host} finds out whether replicas can move`);
}

function filesStep(host: string, { rankedBy, mountPoint }: SpaceUsage): Advice {
  const how = mountPoint === null ? '' : ` with \`du -axh -d3 ${quote(mountPoint)} | sort -h\``;
  const stop = rankedBy === 'growth' ? 'stop what writes them, ' : '';
  return byHand(`Find these files on ${host}${how}, ${stop}and delete or move them`);
}

/** Null unless one VM is most of the growth. */
function guestStep({ rankedBy, vms: [first], replicas }: SpaceUsage): Advice | null {
  if (rankedBy !== 'growth' || first === undefined) return null;
  if (2 * first.bytesPerDay < replicas.bytesPerDay) return null;
  const { name: vm, isRunning } = first;
  const unless = `If ${vm} should not grow so fast`;
  if (!isRunning) return byHand(`${unless}, stop what writes to its disks`);
  return run(
    `${unless}, stop the program that writes in its guest, or stop the VM`,
    'POST /v1/vms/:vm/stop',
    { vm },
  );
}

function roomStep(host: string, device: string, usage: SpaceUsage, isSecond: boolean): Advice {
  const step = reliefStep(host, device, usage.relief) ?? additionStep(host, usage);
  return { ...step, text: isSecond ? `Otherwise ${step.text}` : capitalised(step.text) };
}

/** Its text begins in lower case. Null: no replica can leave the device, or that is not known yet. */
export function reliefStep(host: string, device: string, relief: Relief): Advice | null {
  switch (relief) {
    case 'moving':
      return byHand(
        'wait: replicas move to other devices by themselves, and `holdfast cluster moves` shows those under way',
      );
    case 'balance':
      return run('move replicas to the devices that have room', 'POST /v1/cluster/balance/disks');
    case 'drain':
      return run(
        'move its replicas to the devices that have room',
        'PUT /v1/hosts/:host/devices/:device/drain',
        { host, device },
      );
    default:
      return null;
  }
}

function additionStep(host: string, usage: SpaceUsage): Advice {
  const why = usage.relief === 'none' ? ': its replicas cannot all move elsewhere now' : '';
  const add = `add a device to ${host} with \`holdfast host add-device\``;
  const remove = holdsLittle(usage) ? '' : 'remove VMs or snapshots, or ';
  return byHand(`${remove}${add}${why}`);
}
