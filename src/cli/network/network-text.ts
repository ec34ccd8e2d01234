// The hosts' networks, and the plan and the progress of a change, as text.

import { changeStepTexts } from '../../model/network/host-change.ts';
import { bondStateText, linkText, turnLines } from '../../model/network/network-words.ts';
import type {
  HostNetworkReply,
  NetworkChangeReply,
  NetworkPlan,
} from '../../schema/network/host-network.ts';
import type { Io } from '../shell/io.ts';
import { columns, pairs, textLines, withNotes } from '../shell/tables.ts';

export function networksText(io: Io, hosts: readonly HostNetworkReply[]): string {
  const rows = hosts.flatMap(({ name, interfaces }) =>
    interfaces.map((it) => [
      name,
      it.name,
      it.lower === null ? it.type : `${it.type} on ${it.lower}`,
      it.link === 'down' && it.managedBy !== null ? io.style('red', it.link) : linkText(it),
      it.mtu,
      it.master ?? '-',
      it.addresses.join(',') || '-',
      it.vlans.join(',') || '-',
      it.neighbour === null ? '-' : `${it.neighbour.name} ${it.neighbour.port}`,
      it.managedBy ?? '-',
    ]),
  );
  const head = [
    'HOST',
    'NAME',
    'TYPE',
    'LINK',
    'MTU',
    'IN',
    'ADDRESSES',
    'VLANS',
    'SWITCH',
    'MANAGED BY',
  ];
  const notes = hosts.flatMap(({ name, answered, problem, isDamaged, interfaces }) => [
    ...interfaces.flatMap((it) =>
      it.bond ? `${it.name} of ${name}: ${bondStateText(it.bond)}.` : [],
    ),
    ...(problem === null
      ? []
      : [answered ? `${name} cannot change its network: ${problem}.` : `${problem}.`]),
    ...(isDamaged
      ? [
          `The network files of ${name} are damaged or edited. \`holdfast network apply --take-over\` writes them again.`,
        ]
      : []),
  ]);
  return withNotes(columns(io, head, rows), notes);
}

export function planText({ hosts }: NetworkPlan): string {
  return hosts.map((turn) => textLines(turnLines(turn))).join('');
}

function stepText({ step, detail }: NetworkChangeReply['hosts'][number]): string {
  return detail === null ? changeStepTexts[step] : `${changeStepTexts[step]} (${detail})`;
}

export function currentText({ hosts, current, problem }: NetworkChangeReply): string {
  const index = hosts.findIndex(({ name }) => name === current);
  const host = hosts[index];
  if (host === undefined) return 'done';
  return `${current} (${index + 1}/${hosts.length}): ${problem === null ? '' : 'failed; '}${stepText(host)}`;
}

export function statusText(
  io: Io,
  { state, problem, nextStep, hosts, current }: NetworkChangeReply,
): string {
  const summary = pairs(io, [
    ['Change', state === 'failed' ? io.style('red', state) : state],
    ['Problem', problem],
    ['Next step', nextStep],
  ]);
  if (hosts.length === 0) return summary;
  const rows = hosts.map((host) => [
    host.name,
    host.isKept ? 'new' : 'old',
    host.name === current && host.step === 'done' ? state : stepText(host),
  ]);
  const notes = hosts.flatMap(({ name, warnings }) =>
    warnings.map((text) => `warning: ${name} ${text}`),
  );
  return `${summary}\n${withNotes(columns(io, ['HOST', 'NETWORK', 'STEP'], rows), notes)}`;
}
