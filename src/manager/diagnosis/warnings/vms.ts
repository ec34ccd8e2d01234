// Warnings about VMs. One failed host degrades hundreds of them, so only the first few of each code are listed.

import { haLimits } from '../../../ha/limits.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { type Advice, byHand, run } from '../../../model/facts/advice.ts';
import { type Subject, vmSubject } from '../../../model/facts/subject.ts';
import { type VmId } from '../../../model/ids.ts';
import { type WarningCode, warningCodes } from '../../../model/monitoring/warning-kinds.ts';
import { missingImageRemedy } from '../../../model/storage/pool-survey.ts';
import {
  fittingPolicy,
  type HostCount,
  isBoundByDisks,
  overdemandingDisks,
  stepBeforeMirroring,
  unmirroredDisks,
} from '../../../model/storage/shrinking.ts';
import { roughDuration } from '../../../model/text/rough-duration.ts';
import { graceEndText, silentDaemonText } from '../../../model/text/silent-daemon-text.ts';
import { settingValue } from '../../../model/vm/settings/values.ts';
import { objectDisks } from '../../../model/vm/vm.ts';
import { type Remedy, type Warning, warning } from '../../../model/warnings.ts';
import { flatMapOf, type Work } from '../../../ports/slices.ts';
import type { ClusterReply, WarningReply } from '../../../schema/cluster/cluster.ts';
import type { VmInfo } from '../../services/vm/info.ts';

export const maxVmsPerCode = 5;

/** What the failure of a host can do to a VM. */
const consequences: readonly WarningCode[] = [
  'vm-inaccessible',
  'vm-waiting',
  'vm-paused',
  'vm-degraded',
];

type WaitingVm = ClusterReply['waiting'][number];

/** `causesOf`: the failed hosts on which a VM depends. */
export function* vmWarnings(
  vms: readonly VmInfo[],
  waiting: readonly WaitingVm[],
  causesOf: (vm: VmId) => Subject[],
  hosts: HostCount,
  inService: HostCount,
): Work<Warning[]> {
  const reasons = new Map(waiting.map((one) => [one.vm, one]));
  const warned = yield* flatMapOf(vms, (vm) => {
    const own = [
      ...ofError(vm),
      ...ofGuest(vm, reasons.get(vm.id)),
      ...ofFaults(vm),
      ...ofService(vm),
      ...ofObjects(vm, hosts, inService, causesOf),
    ];
    return own.length === 0 ? [] : [{ vm, own }];
  });
  warned.sort((a, b) => mostExposedFirst(a.vm, b.vm));
  const all = yield* flatMapOf(warned, ({ vm, own }) =>
    own.map((one) => ({
      ...one,
      subjects: [vmSubject(vm), ...one.subjects],
      causes: consequences.includes(one.code) ? causesOf(vm.id) : [],
    })),
  );
  return warningCodes.flatMap((code) => firstFew(code, all));
}

function mostExposedFirst(a: VmInfo, b: VmInfo): number {
  return a.redundancy.tolerates - b.redundancy.tolerates || (a.name < b.name ? -1 : 1);
}

/** The key under which the last warning of a shortened list has those that it stands for. JSON leaves it out. */
const omitted = Symbol('omitted');

export function firstFew<One extends WarningReply>(
  code: WarningCode,
  all: readonly One[],
  list = action('GET /v1/vms'),
): (One | Warning)[] {
  const warnings = all.filter((one) => one.code === code);
  if (warnings.length <= maxVmsPerCode + 1) return warnings;
  const others = warnings.slice(maxVmsPerCode);
  const text = `The same holds for ${others.length} more VMs`;
  const causes = others.flatMap((one) => one.causes ?? []);
  const rest = {
    ...warning(code, text, advise`${list} shows all of them.`),
    causes: [...new Map(causes.map((one) => [one.name, one])).values()],
    [omitted]: others,
  };
  return [...warnings.slice(0, maxVmsPerCode), rest];
}

/** Undoes `firstFew`. */
export function unabridged<One extends WarningReply>(warnings: readonly One[]): One[] {
  return warnings.flatMap((one) => (one as { [omitted]?: One[] })[omitted] ?? one);
}

/** All warnings that are not about a VM, and then the first few of each code of the others. */
export function abridged(warnings: readonly WarningReply[]): WarningReply[] {
  const isOfVm = ({ subjects = [] }: WarningReply) => subjects[0]?.kind === 'vm';
  const ofVms = warnings.filter(isOfVm);
  return [
    ...warnings.filter((one) => !isOfVm(one)),
    ...warningCodes.flatMap((code) => firstFew(code, ofVms)),
  ];
}

const logs = (vm: string): Advice =>
  run("Read the guest's console", 'GET /v1/vms/:vm/logs', { vm });
const reboot = (vm: string): Advice => run('Reboot it', 'POST /v1/vms/:vm/reboot', { vm });

export function readLogs(vm: string): Advice[] {
  return [
    logs(vm),
    run("Read QEMU's messages", 'GET /v1/vms/:vm/logs', { vm, query: { source: 'qemu' } }),
  ];
}

/** `first`: the steps that find or remove the cause. */
export function errorWarning(
  vm: string,
  error: string,
  first: readonly Advice[] = readLogs(vm),
): Warning {
  return warning('vm-error', `VM ${vm} is in the error state: ${error}`, {
    effect: 'HA does not restart it again.',
    advice: [
      ...first,
      run('Remove the cause, then start it', 'POST /v1/vms/:vm/start', { vm }),
      run('Or leave it off, and clear the error', 'POST /v1/vms/:vm/stop', { vm }),
    ],
  });
}

function ofError({ name, protection }: VmInfo): Warning[] {
  if (protection.status !== 'protected' || protection.error === undefined) return [];
  return [errorWarning(name, protection.error)];
}

function ofGuest(vm: VmInfo, wait: WaitingVm | undefined): Warning[] {
  const { name, power, host, trouble, grace } = vm;
  if (trouble === 'stuck') return [];
  if (grace && host !== null) {
    const text = `VM ${name} is paused and waits for the daemon of ${host}; ${graceEndText(grace)}`;
    return [warning(wait ? 'vm-waiting' : 'vm-paused', text, `${silentDaemonText.fix([host])}.`)];
  }
  if (wait?.reason === 'disarmed') {
    const fix = advise`Arm HA with ${action('POST /v1/ha/arm')}, or start only this VM: ${action('POST /v1/vms/:vm/start', { vm: name })}.`;
    return [warning('vm-waiting', `VM ${name} is down, and HA is disarmed`, fix)];
  }
  if (wait !== undefined) {
    const fix = advise`${action('GET /v1/vms/:vm/why', { vm: name })} says what you can do. To give up its restart: ${action('POST /v1/vms/:vm/stop', { vm: name })}.`;
    return [
      warning(
        'vm-waiting',
        `HA cannot restart VM ${name} yet: ${wait.text}`,
        fix,
        ...(wait.subjects ?? []),
      ),
    ];
  }
  if (power !== 'paused' || host === null) return [];
  const fix = advise`Restore the storage network of ${host}; ${action('GET /v1/vms/:vm/why', { vm: name })} shows the cause.`;
  return [warning('vm-paused', `VM ${name} is paused on ${host}`, fix)];
}

export const missingImage: Remedy = {
  effect: 'The VM cannot fail over, migrate or start again without the image.',
  advice: [byHand(missingImageRemedy)],
};

function ofFaults({ name: vm, faults = [] }: VmInfo): Warning[] {
  if (faults.length === 0) return [];
  const why = action('GET /v1/vms/:vm/why', { vm });
  const reset = (text: string) => run(text, 'POST /v1/vms/:vm/reset', { vm });
  const fixes = {
    stuck: advise`The guest continues when its host reaches the disk again. ${why} says what you can do.`,
    hung: advise`${why} says whether HA restarts it. To reset it now: ${action('POST /v1/vms/:vm/reset', { vm })}.`,
    'lacks-device': advise`${why} says when the guest gets the device back.`,
    'image-missing': missingImage,
    panicked: {
      effect:
        'It may write a crash dump and reboot by itself. If its disk I/O ends without a reboot, it counts as hung.',
      advice: [reset('To give the dump up, reset the VM')],
    },
    'path-lost': {
      effect:
        'It cannot start again without the disk. If the file was deleted, only the running guest has its data.',
      advice: [
        byHand(
          "Do not stop the VM. Bring the file or its mount back, or copy the disk's data out of the guest",
        ),
      ],
    },
    'path-unshared': {
      effect: 'If its host fails, the VM stays down.',
      advice: [
        byHand('Mount the storage on the other hosts, at the same path'),
        run('Or move the disk', 'POST /v1/vms/:vm/disks/:disk/move', { vm, disk: undefined }),
      ],
    },
    frozen: {
      effect:
        'A frozen guest cannot write to its disks. Holdfast keeps asking the guest agent to thaw them.',
      advice: [byHand('Start the guest agent in the guest again'), reset('Or reset the VM')],
    },
    'out-of-space': {
      effect: 'The guest continues by itself when there is space, and loses no write.',
      advice: [byHand('Free space on the storage that has its disks')],
    },
    'watchdog-off': {
      effect: 'The device stays off until the guest arms it again, as it does when it boots.',
      advice: [reboot(vm)],
    },
    'cpu-unlimited': {
      effect: 'They hold again when the guest runs on a host that can.',
      advice: [byHand('Run `holdfast doctor` on its host, which says how to enable cgroups')],
    },
  };
  return faults.map(({ kind, text }) =>
    warning(`vm-${kind}`, `VM ${vm} is not healthy: ${text}`, fixes[kind]),
  );
}

const shareAdvice =
  'Let its guest reach a Debian mirror, from which it installs qemu-guest-agent and nfs-kernel-server, or start that agent again';

function ofService({ name: vm, service, spec }: VmInfo): Warning[] {
  if (service?.state === 'unknown') {
    const advice = spec.share
      ? [byHand(shareAdvice)]
      : [
          byHand(
            "For tcp and http, give each host an IPv4 address in the guest's subnet, or forward the port of a user-mode card; for exec, run qemu-guest-agent in the guest",
          ),
          run('Or remove its checks', 'PATCH /v1/vms/:vm', { vm, body: { checks: [] } }),
        ];
    const effect = spec.share
      ? 'The share gets no changes of its clients, and is not served after a boot.'
      : 'The service may well be up. HA does not restart the VM for this.';
    const text = `The service of VM ${vm} cannot be checked: ${service.problem}`;
    return [warning('vm-service-unknown', text, { effect, advice })];
  }
  if (service?.state !== 'failing') return [];
  const grace = roughDuration(settingValue(spec, 'checkGraceMs'));
  const effect =
    spec.whenFailing === 'restart' && spec.protected
      ? `Unless HA is disarmed, HA restarts it when it has been failing for ${grace}, at most ${haLimits.hungRestarts} times in an hour.`
      : 'HA does not restart it for this.';
  const text = `The service of VM ${vm} is failing: ${service.problem}`;
  return [warning('vm-service-failing', text, { effect, advice: [logs(vm), reboot(vm)] })];
}

function ofObjects(
  vm: VmInfo,
  hosts: HostCount,
  inService: HostCount,
  causesOf: (vm: VmId) => Subject[],
): Warning[] {
  const { name, spec } = vm;
  const { state, text } = vm.redundancy;
  if (state === 'inaccessible') {
    const why = action('GET /v1/vms/:vm/why', { vm: name });
    const away = causesOf(vm.id).map((host) => host.name);
    const survivors = action('GET /v1/vms/:vm/survivors', { vm: name });
    const left =
      objectDisks(spec.disks).length === 0
        ? ''
        : advise` ${survivors} shows what is left of its disks.`;
    const fix =
      away.length > 0
        ? advise`Bring back ${away.join(', ')}; ${why} says what else you can do.${left}`
        : advise`${why} says what you can do.${left}`;
    return [warning('vm-inaccessible', `VM ${name} is inaccessible: ${text}`, fix)];
  }
  if (state === 'degraded') {
    const advice = degradedAdvice(vm, hosts, causesOf(vm.id));
    return [warning('vm-degraded', `VM ${name} is degraded: ${text}`, { advice })];
  }
  // Without HA, a single replica is a choice. With HA, it breaks the promise of a restart.
  return state === 'none' && spec.protected ? [unmirroredWarning(vm, hosts, inService)] : [];
}

function setPolicy(text: string, vm: string, disk: string, policy: string): Advice {
  return run(text, 'POST /v1/vms/:vm/disks/:disk/policy', { vm, disk, body: { policy } });
}

export function unmirroredWarning(
  { name: vm, spec, redundancy }: VmInfo,
  hosts: HostCount,
  inService: HostCount,
): Warning {
  const first = stepBeforeMirroring(hosts, inService);
  const accept = run('Or accept it', 'PATCH /v1/vms/:vm', { vm, body: { protected: false } });
  const advice = [
    ...(first === null ? [] : [byHand(first)]),
    ...unmirroredDisks(spec).map((disk) => setPolicy(`Mirror ${disk}`, vm, disk, 'mirror')),
    ...(spec.protected ? [accept] : []),
  ];
  return warning('vm-not-redundant', `VM ${vm} is not redundant: ${redundancy.text}`, { advice });
}

export const addHosts = byHand('Add hosts until there are three; one may be a witness');

/** `away`: members only, so a host that was removed is not among them. */
function degradedAdvice(
  { name, spec }: VmInfo,
  hosts: HostCount,
  away: readonly Subject[],
): Advice[] {
  const lower = overdemandingDisks(spec, hosts).map((disk) =>
    setPolicy(`Or lower the policy of ${disk}`, name, disk, fittingPolicy(hosts)),
  );
  if (lower.length > 0)
    return [
      hosts.all < 3 ? addHosts : byHand('Add hosts, because there are too few for its policy'),
      ...lower,
    ];
  if (away.length === 0 && hosts.all < 3 && !isBoundByDisks(spec)) return [addHosts];
  const text =
    away.length > 0
      ? `Bring back ${away.map((host) => host.name).join(', ')}, or wait for the repair`
      : 'Wait for the repair, and replace what has failed';
  return [run(text, 'GET /v1/objects', { query: { problems: true } })];
}
