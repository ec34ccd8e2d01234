// Options of the form FROM=TO, which map what a VM had in another cluster to what it gets in this one.

import { InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { asHoldfastError } from '../../model/errors.ts';
import { parsePools } from '../../model/standby/mappings.ts';
import { each } from './device-arguments.ts';

/** The option may be repeated. */
export function listOf(parse: (text: string) => unknown) {
  return each((text) => {
    try {
      parse(text);
      return text;
    } catch (error) {
      throw new InvalidArgumentError(`${asHoldfastError(error).message}.`);
    }
  });
}

export function poolOption() {
  return new Option(
    '--pool <from=to>',
    'use another device pool here; none does without the device (repeatable)',
  ).argParser(listOf(parsePools));
}
