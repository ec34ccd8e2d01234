// The names that other tools have for our commands. They hold in every group: `vm ls`, `host ls`, `policy rm`.

import type { CommandUnknownOpts } from '@commander-js/extra-typings';

const commandAliases: ReadonlyMap<string, readonly string[]> = new Map([
  ['list', ['ls']],
  ['remove', ['rm', 'delete']],
  ['reboot', ['restart']],
  ['stop', ['shutdown']],
]);

export function addAliases(command: CommandUnknownOpts): void {
  command.aliases(commandAliases.get(command.name()) ?? []);
  for (const inner of command.commands) addAliases(inner);
}

export function withoutAlias(word: string): string {
  return [...commandAliases].find(([, aliases]) => aliases.includes(word))?.[0] ?? word;
}
