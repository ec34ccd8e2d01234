// A large group of commands consists of parts, and a command line loads only the part that it names.

import type { Command, CommandUnknownOpts } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';
import { withoutAlias } from '../syntax/aliases.ts';

export type CommandGroup = (session: Session) => CommandUnknownOpts;

/** By the names of the commands that the part adds, separated by spaces, in the order of the help. A command that is
 * not named works too, but loads all parts. */
export type Parts = Record<string, () => Promise<(group: Command, session: Session) => unknown>>;

/** `word` follows the group's name on the command line. */
export async function loadParts(
  parts: Parts,
  word: string,
  create: () => Command,
): Promise<CommandGroup> {
  const all = Object.entries(parts);
  const named = all.filter(([names]) =>
    names.split(' ').some((name) => name === word || name === withoutAlias(word)),
  );
  const loaded = await Promise.all((named.length > 0 ? named : all).map(([, load]) => load()));
  return (session) => {
    const group = create();
    for (const add of loaded) add(group, session);
    return group;
  };
}
