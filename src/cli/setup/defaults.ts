// Chooses what the user has left out for a new host: its name, its addresses and its directory.

import { hostname } from 'node:os';
import { createInterface } from 'node:readline';
import { readConfig } from '../../daemon/config.ts';
import { defaultHostDir, findHost } from '../../daemon/setup/default-host.ts';
import {
  chooseAddress,
  type MachineNetwork,
  type OwnAddress,
  sourceAddress,
  stableAddress,
} from '../../daemon/setup/machine-network.ts';
import {
  type Address,
  defaultPorts,
  formatAddress,
  type NetworkName,
  parseAddress,
} from '../../model/address.ts';
import { HoldfastError } from '../../model/errors.ts';
import { labelRule } from '../../model/names.ts';
import { isInteractive } from '../shell/confirm.ts';
import { Interrupted, UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';

export interface AddressOptions {
  /** Without a port. */
  readonly address?: string;
  readonly storageAddress?: string;
  readonly haAddress?: string;
}

export type Addresses = Readonly<Record<NetworkName, string>>;

const onPort = (host: string, network: NetworkName): string =>
  formatAddress({ host, port: defaultPorts[network] });

export const hostOf = (address: string): string => (parseAddress(address) as Address).host;

/** Returns the machine's short name as a DNS label. */
export function defaultHostName(flag: string, machineName = hostname()): string {
  const [short = ''] = machineName.toLowerCase().replaceAll('_', '-').split('.');
  if (labelRule.allows(short) && short !== 'localhost' && !/^[\d.]+$/.test(machineName))
    return short;
  const text = `This machine's name, ${JSON.stringify(machineName)}, cannot name a host.`;
  throw new UsageError(text, `Give a name with ${flag}.`);
}

/** Returns the default directory, once it is sure that this user can make a host in it. */
export async function freeDefaultDir(): Promise<string> {
  if (process.geteuid?.() !== 0) {
    const text = `Only root can set up a host in ${defaultHostDir}.`;
    throw new UsageError(text, 'Run the command with sudo, or give a directory with --dir.');
  }
  const host = await findHost();
  if (host.kind !== 'found') return defaultHostDir;
  const { name, cluster } = await readConfig(host.configFile);
  const text = `This machine is already host ${name} of cluster ${cluster} (${host.configFile})`;
  throw new HoldfastError('conflict', text, { hint: 'Run `holdfast doctor` to check it.' });
}

/** The HA network is the storage network unless it is given. */
export async function firstHostAddresses(
  io: Io,
  { address, storageAddress, haAddress }: AddressOptions,
  machine: () => Promise<MachineNetwork>,
): Promise<Addresses> {
  const storage =
    storageAddress ?? onPort(address ?? (await machineAddress(io, await machine())), 'storage');
  return { storage, ha: haAddress ?? onPort(address ?? hostOf(storage), 'ha') };
}

/** Takes, for each network, the address from which this machine reaches the token's issuer on it. */
export async function joiningAddresses(
  { address, storageAddress, haAddress }: AddressOptions,
  issuer: readonly string[],
  machine: () => Promise<MachineNetwork>,
): Promise<Addresses> {
  const [storageTarget, haTarget] = issuer.map((one) => parseAddress(one)?.host);
  const towards = async (target: string | undefined, network: NetworkName): Promise<string> => {
    if (address !== undefined) return onPort(address, network);
    if (target === undefined) throw new HoldfastError('bad-request', 'The token names no address');
    const source = await sourceAddress(target).catch((cause: NodeJS.ErrnoException) => {
      const [text, hint] =
        cause.syscall === 'getaddrinfo'
          ? [
              `This machine cannot resolve ${target}, the cluster's address`,
              'Add that name to /etc/hosts.',
            ]
          : [
              `This machine has no route to the cluster at ${target}`,
              'Connect it to that network.',
            ];
      throw new HoldfastError('unreachable', text, { cause, hint });
    });
    return onPort(source.includes(':') ? stableAddress(await machine(), source) : source, network);
  };
  const storage = storageAddress ?? (await towards(storageTarget, 'storage'));
  if (haAddress !== undefined) return { storage, ha: haAddress };
  const isOneNetwork = address === undefined && haTarget === storageTarget;
  return {
    storage,
    ha: isOneNetwork ? onPort(hostOf(storage), 'ha') : await towards(haTarget, 'ha'),
  };
}

export const addressText = ({ address, device }: OwnAddress): string => `${address} (${device})`;

async function machineAddress(io: Io, machine: MachineNetwork): Promise<string> {
  const { best } = chooseAddress(machine);
  const [first, second] = best;
  if (first === undefined) {
    throw new UsageError(
      'This machine has no address that other hosts could reach.',
      'Connect it to a network. For a trial on one machine, give --address 127.0.0.1.',
    );
  }
  if (second === undefined) return first.address;
  if (isInteractive(io)) return askForAddress(io, best);
  throw new UsageError(
    `This machine has several addresses: ${best.map(addressText).join(', ')}. At which do the other hosts reach it?`,
    `Give it with --address, as in --address ${first.address}.`,
  );
}

async function askForAddress(io: Io, choices: readonly OwnAddress[]): Promise<string> {
  const list = choices.map((one, index) => `  ${index + 1}  ${addressText(one)}\n`).join('');
  const prompt = `Choose 1 to ${choices.length}: `;
  io.err(`At which address do the other hosts reach this machine?\n${list}${prompt}`);
  using lines = createInterface({ input: process.stdin, terminal: false });
  for await (const line of lines) {
    const answer = line.trim();
    const chosen = choices.find(({ address }, index) => [address, `${index + 1}`].includes(answer));
    if (chosen !== undefined) return chosen.address;
    io.err(prompt);
  }
  io.err('\n');
  throw new Interrupted('No address was chosen.');
}
