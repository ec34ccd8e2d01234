// Checks a VM's answer file. Windows Setup shows a mistake in it only on the console, and then starts over.

import {
  computerNameProblem,
  isPlaceholder,
  placeholderNames,
  placeholdersIn,
  placeholderValue,
} from '../../../../model/vm/unattend.ts';
import type { VmSpec } from '../../../../model/vm/vm.ts';
import { refused } from '../../../refused.ts';

const key = 'cloudInit.unattend';

export function assertUnattend(text: string): void {
  if (!/<unattend[\s>]/.test(text) || !/<\/unattend\s*>/.test(text))
    throw refused(key, 'expected an answer file for Windows, whose root element is <unattend>');
  const unknown = placeholdersIn(text).find((one) => !isPlaceholder(one));
  if (unknown === undefined) return;
  const hint = `The placeholders are ${placeholderNames.join(', ')}, and those of another card, such as nic1.address.`;
  throw refused(key, `there is no placeholder {{${unknown.slice(0, 32)}}}`, hint);
}

/** A template needs no values, because its clones bring their own. */
export function assertPlaceholderValues(spec: VmSpec): void {
  if (spec.template === true) return;
  const used = placeholdersIn(spec.cloudInit?.unattend ?? '').filter(isPlaceholder);
  const problem = used.includes('name') ? computerNameProblem(spec.name) : null;
  if (problem !== null) throw refused('name', `the answer file has {{name}}, but ${problem}`);
  const missing = used.find((one) => placeholderValue(one, spec) === undefined);
  if (missing === undefined) return;
  const hint =
    'Give the VM a card, and `--ip ADDRESS/PREFIX,gateway=..,dns=..`. Only a template needs no values.';
  throw refused('ip', `the answer file has {{${missing}}}, and the VM has no such value`, hint);
}
