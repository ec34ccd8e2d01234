// The options for a VM's service checks, which `vm create` and `vm set` share.

import { type Command, InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { formatDuration } from '../../model/quantities.ts';
import {
  type CheckSettings,
  checkLimits,
  checkSyntax,
  parseCheck,
} from '../../model/vm/service-checks.ts';
import { defined } from '../shell/settings.ts';
import { each } from './device-arguments.ts';
import { durationUpTo } from './quantity-arguments.ts';

export interface CheckOptions {
  readonly check?: readonly string[] | undefined;
  readonly checkInterval?: number | undefined;
  readonly checkGrace?: number | undefined;
  readonly whenFailing?: CheckSettings['whenFailing'];
}

function checkArgument(text: string): string {
  const check = parseCheck(text);
  if (typeof check === 'string') throw new InvalidArgumentError(`Expected ${check}.`);
  return text;
}

function durationIn({ min, max }: { min: number; max: number }): (text: string) => number {
  return (text) => {
    const ms = Math.round(durationUpTo(max)(text));
    if (ms < min) throw new InvalidArgumentError(`Expected at least ${formatDuration(min)}.`);
    return ms;
  };
}

/** They stay out of the command's type: one chain of all options is too deep for the compiler. */
export function addCheckOptions(command: Pick<Command<unknown[]>, 'option'>): void {
  command
    .option(
      '--check <check>',
      `its service checks: ${checkSyntax} (repeatable)`,
      each(checkArgument),
    )
    .option(
      '--check-interval <duration>',
      'time between checks; 10s unless set',
      durationIn(checkLimits.intervalMs),
    )
    .option(
      '--check-grace <duration>',
      'how long checks may fail after a boot, and before a restart; 2m unless set',
      durationIn(checkLimits.graceMs),
    )
    .addOption(
      new Option('--when-failing <action>', 'action when a check keeps failing').choices([
        'report',
        'restart',
      ]),
    );
}

export function checkFields({
  check,
  checkInterval,
  checkGrace,
  whenFailing,
}: CheckOptions): CheckSettings {
  return defined({
    checks: check,
    checkIntervalMs: checkInterval,
    checkGraceMs: checkGrace,
    whenFailing,
  });
}
