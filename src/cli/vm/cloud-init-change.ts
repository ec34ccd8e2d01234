// The cloud-init options of `vm set`, and the request that they become.

import type { Command } from '@commander-js/extra-typings';
import type { VmChangeBody } from '../../schema/vm/vm-change.ts';
import { UsageError } from '../shell/failure.ts';
import { defined } from '../shell/settings.ts';
import { each, type IpChange, ipChangeArgument } from '../values/device-arguments.ts';

/** Those that `--unset` takes. */
export const cloudInitSettings = ['ssh-key', 'user-data', 'unattend'] as const;

type CardAddress = readonly [nic: string | undefined, config: IpChange];

/** Typed apart from the others: one chain of all options is too deep for the compiler. */
export function addCloudInitOptions(command: Command<[string | undefined]>) {
  return command
    .option('--ssh-key <file>', "replace cloud-init's public SSH keys (repeatable)", each(String))
    .option('--add-ssh-key <file>', 'add public SSH keys (repeatable)', each(String))
    .option('--remove-ssh-key <file>', 'remove public SSH keys (repeatable)', each(String))
    .option(
      '--ip <address>',
      'address set by cloud-init: [nicN,] and then none, or as for `vm create`; gateway and dns stay unless they are named, or none (repeatable)',
      each(cardAddress),
    )
    .option('--user-data <file>', "replace cloud-init's user data; the guest runs all of it")
    .option('--unattend <file>', 'replace the answer file for Windows Setup');
}

export type CloudInitOptions = ReturnType<ReturnType<typeof addCloudInitOptions>['opts']>;
type Options = CloudInitOptions & { readonly unset?: readonly string[] };

function cardAddress(text: string): CardAddress {
  const [, nic, config = ''] = /^(?:(nic\d+),)?(.*)$/s.exec(text) ?? [];
  return [nic, config === 'none' ? null : ipChangeArgument(config)];
}

function addressesOf(list: readonly CardAddress[]): Record<string, IpChange> {
  const ip = Object.fromEntries(list.map(([nic, config], index) => [nic ?? `nic${index}`, config]));
  if (Object.keys(ip).length === list.length) return ip;
  throw new UsageError('A card is given two addresses.', 'Name each card: `--ip nic1,dhcp`.');
}

/** Returns the other options, and `cloudInit` if there is a change. */
export async function withCloudInitChange<All extends Options>(options: All) {
  const { sshKey, addSshKey, removeSshKey, ip, userData, unattend, ...others } = options;
  const files = () => import('../create/cloud-init-files.ts');
  const keys = async (paths: readonly string[] | undefined) =>
    paths && (await Promise.all(paths.map((await files()).readSshKeys))).flat();
  const isUnset = (option: (typeof cloudInitSettings)[number], value: unknown): boolean => {
    if (options.unset?.includes(option) !== true) return false;
    if (value === undefined) return true;
    throw new UsageError(`--${option} and --unset ${option} exclude each other.`);
  };
  const text = userData === undefined ? undefined : await (await files()).readUserData(userData);
  const cloudInit: NonNullable<VmChangeBody['cloudInit']> = {
    ...defined({
      sshKeys: isUnset('ssh-key', sshKey) ? [] : await keys(sshKey),
      addSshKeys: await keys(addSshKey),
      removeSshKeys: await keys(removeSshKey),
      ip: ip && addressesOf(ip),
      userData: text,
      unattend: unattend === undefined ? undefined : await (await files()).readUnattend(unattend),
    }),
    ...(isUnset('user-data', userData) && { userData: null }),
    ...(isUnset('unattend', unattend) && { unattend: null }),
  };
  return { ...others, cloudInit: Object.keys(cloudInit).length === 0 ? undefined : cloudInit };
}
