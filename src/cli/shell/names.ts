// Parsers for the names of VMs and hosts on the command line.

import { InvalidArgumentError } from '@commander-js/extra-typings';
import { hostNameRule, type NameRule, vmNameRule } from '../../model/names.ts';

export function parserOf(rule: NameRule): (text: string) => string {
  return (text) => {
    if (rule.allows(text)) return text;
    throw new InvalidArgumentError(`Expected ${rule.syntax}.`);
  };
}

export const vmName = parserOf(vmNameRule);
export const hostName = parserOf(hostNameRule);
