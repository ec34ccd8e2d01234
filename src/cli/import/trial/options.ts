// The options of `vm import --try`. Those that `backup test` has too mean the same here.

import { access, constants } from 'node:fs/promises';
import { type CommandUnknownOpts, InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { parseCheck } from '../../../model/vm/service-checks.ts';
import { UsageError } from '../../shell/failure.ts';
import { bootTimeoutOption, holdOption } from '../../tasks/outcomes.ts';
import { each } from '../../values/device-arguments.ts';

export interface TrialFlags {
  readonly try?: true;
  readonly check?: readonly string[];
  readonly timeout?: number;
  readonly hold?: number;
  readonly privateNetwork?: true;
  readonly screenshots?: string;
}

const checkSyntax = 'tcp:[ADDRESS:]PORT or exec:COMMAND';

function dependentOptions() {
  return [
    new Option(
      '--check <check>',
      `what must answer: ${checkSyntax} (repeatable; default: the guest agent or a usual port)`,
    ).argParser(each(checkArgument)),
    bootTimeoutOption(),
    holdOption(),
    new Option(
      '--private-network',
      'the copies run together, and reach each other (default with --hold)',
    ),
    new Option('--screenshots <dir>', 'where to save the screens (default: the current folder)'),
  ] as const;
}

export function addTrialOptions(command: CommandUnknownOpts): void {
  const help = 'only boot a temporary copy, cut off from its networks; the old VM may keep running';
  command.option('--try', help).conflicts('dryRun', 'adopt', 'warm');
  for (const option of dependentOptions()) {
    option.description = `with --try: ${option.description}`;
    command.addOption(option);
  }
}

export async function assertTrialFlags(flags: TrialFlags): Promise<void> {
  if (flags.try !== true) {
    const stray = dependentOptions().find((option) => option.attributeName() in flags);
    if (stray !== undefined) throw new UsageError(`${stray.long} needs --try.`, '');
    return;
  }
  const folder = flags.screenshots ?? process.cwd();
  await access(`${folder}/.`, constants.W_OK).catch(() => {
    const hint = 'Name a folder that you can write to with --screenshots.';
    throw new UsageError(`No screenshot can be saved in ${folder}.`, hint);
  });
}

function checkArgument(text: string): string {
  const check = /^(tcp:(\S+:)?\d+$|exec:)/.test(text) ? parseCheck(text) : checkSyntax;
  if (typeof check === 'string') throw new InvalidArgumentError(`Expected ${check}.`);
  return text;
}
