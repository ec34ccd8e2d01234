// Subcommands whose first argument names the VM, host or disk that they act on.

import type { Command } from '@commander-js/extra-typings';

export function vmCommand(parent: Command, verb: string, placeholder: 'name' | 'vm' = 'name') {
  return parent.command(verb).argument(`<${placeholder}>`, 'name or id of the VM');
}

export function hostCommand(parent: Command, verb: string) {
  return parent.command(verb).argument('<host>', 'name of the host');
}

export function diskCommand(parent: Command, verb: string) {
  return parent.command(verb).argument('<disk>', 'VM/DISK, such as web/disk0');
}
