// Warnings about hosts, their networks and their devices.

import { mainDeviceName } from '../../model/device.ts';
import type { HostId } from '../../model/ids.ts';
import { blackHoleText } from '../../model/link-health.ts';
import { roundSize } from '../../model/quantities.ts';
import { scrubProblems, scrubProgressText } from '../../model/text/scrub-text.ts';
import { hostStateText } from '../../model/text/state-words.ts';
import { afterDrainFix, unreadableText } from '../../model/text/unreadable-text.ts';
import type { Warning } from '../../model/warnings.ts';
import type { DamagedDisk } from '../../storage/api/storage.ts';
import type { ClusterStatus, HostInfo } from '../replies.ts';

export function hostWarnings(
  { master, answeredBy, hosts }: Pick<ClusterStatus, 'master' | 'answeredBy' | 'hosts'>,
  damaged: readonly DamagedDisk[],
): Warning[] {
  const warnings = hosts.flatMap((host) =>
    // What a host reported before it went down is out of date.
    isDown(host)
      ? [down(host, answeredBy)]
      : [
          ...partitioned(host, answeredBy),
          ...faultyLink(host),
          ...devices(host),
          ...slowDevices(host),
          ...scrubs(host),
          ...drainedDevices(host, damaged),
          ...emulating(host),
        ],
  );
  if (master !== null) return warnings;
  const text = 'No HA master is elected, so no VM is restarted';
  const fix = 'If this lasts, check the HA network; `holdfast events` shows the elections.';
  return [{ code: 'no-master', text, fix }, ...warnings];
}

function isDown({ state, storage }: HostInfo): boolean {
  return (state === 'hostDown' || state === 'unknown') && storage === 'unreachable';
}

function down({ name }: HostInfo, self: HostId): Warning {
  return {
    code: 'host-down',
    text: `${name} does not answer ${self} on either network`,
    fix: `Bring it back. If it is lost permanently: \`holdfast host remove ${name}\`.`,
  };
}

function partitioned({ name, state, storage }: HostInfo, self: HostId): Warning[] {
  const fix = `Repair the network; \`holdfast host why ${name}\` shows who sees it.`;
  const code = 'host-partitioned';
  if (storage === 'unreachable') {
    return [{ code, text: `${name} does not answer ${self} on the storage network`, fix }];
  }
  if (state === 'master' || state === 'connectedToMaster' || state === 'election') return [];
  return [
    { code, text: `${name} is not connected to the HA master (${hostStateText(state)})`, fix },
  ];
}

function faultyLink({ name, quarantine, blackHoles }: HostInfo): Warning[] {
  if (quarantine !== null) {
    const text = `${name} is quarantined: ${quarantine.reason}`;
    const fix = `Repair its storage link; \`holdfast host show ${name}\` shows when the quarantine ends.`;
    return [{ code: 'host-quarantined', text, fix }];
  }
  if (blackHoles.length === 0) return [];
  const fix = 'Give the storage ports of all hosts and switches the same MTU.';
  return [{ code: 'path-black-hole', text: `${name}: ${blackHoleText(blackHoles)}`, fix }];
}

function devices(host: HostInfo): Warning[] {
  const { name, storage, problem } = host;
  if (storage === 'failed') {
    const text = `The store of ${name} has failed${problem === null ? '' : `: ${problem}`}`;
    const fix =
      'Repair or replace its main device; `holdfast object list --problems` shows the effect.';
    return [{ code: 'store-failed', text, fix }];
  }
  return host.devices.flatMap((device): Warning[] => {
    const which = `Device ${device.name} of ${name}`;
    if (device.problem !== null) {
      const fix = `Repair or replace it; \`holdfast host show ${name}\` shows its components.`;
      return [{ code: 'device-failed', text: `${which} has failed: ${device.problem}`, fix }];
    }
    if (device.fill === 'ok') return [];
    const state = device.fill === 'full' ? 'full and takes no new objects' : 'nearly full';
    const text = `${which} is ${state}: ${roundSize(device.freeBytes)} free`;
    const fix = 'Add a device with `holdfast host add-device`, or remove VMs.';
    return [{ code: 'device-full', text, fix }];
  });
}

function slowDevices({ name, devices }: HostInfo): Warning[] {
  return devices
    .filter(({ slow }) => slow)
    .map((device) => ({
      code: 'device-slow',
      text: `Device ${device.name} of ${name} is much slower than its peers: a test write takes ${Math.round(device.probeMs ?? 0)} ms`,
      fix: `Check or replace it; \`holdfast host show ${name}\` shows how many components it still has.`,
    }));
}

function scrubs({ name, devices }: HostInfo): Warning[] {
  return devices.flatMap(({ name: device, scrub }): Warning[] => {
    const problems = scrub === null ? [] : scrubProblems(scrub);
    if (scrub === null || problems.length === 0) return [];
    const text = `The scrub of device ${device} of ${name} ${problems.join(', and ')}; the present pass is at ${scrubProgressText(scrub)}`;
    const fix =
      scrub.skipped.length > 0 || !scrub.saved
        ? `The log of ${name} has the error. Check the device and its free space.`
        : 'It catches up after an outage. Otherwise check the device, lower its load, or raise `timings.scrubInterval`.';
    return [{ code: scrub.overdue ? 'scrub-overdue' : 'scrub-failing', text, fix }];
  });
}

function drainedDevices(
  { name: host, devices }: HostInfo,
  damaged: readonly DamagedDisk[],
): Warning[] {
  return devices.flatMap(({ name, store, drain }): Warning[] => {
    if (drain === null) return [];
    const lost = damaged.filter(({ stores }) => stores.some((one) => one === store));
    if (drain === 'drained' && lost.length > 0) {
      const text = `Device ${name} of ${host} is drained, but ${unreadableText(lost)}`;
      return [{ code: 'device-draining', text, fix: afterDrainFix }];
    }
    const command = `holdfast host drain-device ${host} ${name}`;
    const fix =
      drain === 'draining'
        ? `\`${command} --status\` shows what is left.`
        : name === mainDeviceName
          ? `When its drive is replaced: \`${command} --cancel\`.`
          : `Take it out with \`holdfast host remove-device ${host} ${name}\`.`;
    const text = `Device ${name} of ${host} is ${drain === 'draining' ? 'being ' : ''}drained`;
    return [{ code: 'device-draining', text, fix }];
  });
}

function emulating({ name, capabilities }: HostInfo): Warning[] {
  const reason = capabilities?.fallbackReason;
  if (reason === undefined) return [];
  const fix = 'Enable KVM there, or set `hypervisor.accelerator: tcg`, and restart its daemon.';
  return [{ code: 'host-emulating', text: `${name} emulates its guests: ${reason}`, fix }];
}
