// What `cluster init` and `host join` have in common: the options of the new host, and the next steps that they print.

import { Option } from '@commander-js/extra-typings';
import type { MadeHost } from '../../daemon/cluster-init.ts';
import { address, plainName } from '../shell/arguments.ts';
import { builtInGuestSettings } from '../shell/built-in-guest.ts';

export const newHostOptions = {
  dir: new Option(
    '--dir <dir>',
    'folder of the host: configuration, keys, store',
  ).makeOptionMandatory(),
  storageAddress: new Option(
    '--storage-address <address:port>',
    'where it listens on the storage network',
  )
    .argParser(address)
    .makeOptionMandatory(),
  haAddress: new Option('--ha-address <address:port>', 'where it listens on the HA network')
    .argParser(address)
    .makeOptionMandatory(),
  site: new Option(
    '--site <name>',
    'where it is: copies and voters of an object go to several sites',
  ).argParser(plainName),
};

export function nextSteps({ configFile, contextFile }: MadeHost): string {
  const guest =
    builtInGuestSettings().hypervisor === undefined
      ? 'The built-in guest is not known to it: `make guest` builds it, and must come first.\n'
      : '';
  return (
    `${guest}Start it with:   holdfast host run --config ${configFile}\n` +
    `Talk to it with: export HOLDFAST_CONTEXT=${contextFile}\n`
  );
}
