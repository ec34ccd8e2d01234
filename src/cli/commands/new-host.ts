// What `cluster init` and `host join` share: the options for the new host, and the next steps that they print.

import { Option } from '@commander-js/extra-typings';
import type { CreatedHost } from '../../daemon/cluster-init.ts';
import { address, plainName } from '../shell/arguments.ts';
import { builtInGuestSettings } from '../shell/built-in-guest.ts';

export const newHostOptions = {
  dir: new Option(
    '--dir <dir>',
    'new or empty directory for configuration, keys and data',
  ).makeOptionMandatory(),
  storageAddress: new Option(
    '--storage-address <address:port>',
    'address of this host on the storage network',
  )
    .argParser(address)
    .makeOptionMandatory(),
  haAddress: new Option(
    '--ha-address <address:port>',
    'address of this host on the HA (heartbeat) network',
  )
    .argParser(address)
    .makeOptionMandatory(),
  site: new Option(
    '--site <name>',
    'failure domain, such as a rack; replicas are spread across sites',
  ).argParser(plainName),
};

export function nextSteps({ configFile, contextFile }: CreatedHost): string {
  const guest =
    builtInGuestSettings().hypervisor === undefined
      ? 'The built-in guest is not configured, because `make guest` had not been run.\n'
      : '';
  return (
    `${guest}Start the daemon: holdfast host run --config ${configFile}\n` +
    `Connect to it:    export HOLDFAST_CONTEXT=${contextFile}\n`
  );
}
