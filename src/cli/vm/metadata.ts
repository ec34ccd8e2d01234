// `holdfast vm metadata get|set`: keys that other programs store in a VM's namespace object.

import { type Command, InvalidArgumentError } from '@commander-js/extra-typings';
import type { JsonValue } from '../../model/json.ts';
import { inexactNumber } from '../../model/text/exact-json.ts';
import type { MetadataOutcomeReply, MetadataValuesReply } from '../../schema/storage/storage.ts';
import { wholeNumber } from '../shell/arguments.ts';
import { AlreadyReported } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { columns, tableOf } from '../shell/tables.ts';

export function addMetadata(vm: Command, session: Session): void {
  const metadata = vm
    .command('metadata')
    .description('Read and write key-value metadata that is stored with a VM')
    .examples('holdfast vm metadata get backup last');

  metadata
    .command('get')
    .description('Read a metadata key of some or all VMs')
    .argument('<service>', 'name of the program that owns the key')
    .argument('<key>', 'name of the key')
    .argument('[vms...]', 'names or ids of VMs (default: all that are accessible)')
    .examples('holdfast vm metadata get backup last web db')
    .action(async (service, key, vms) => {
      const found = await session.call('GET /v1/metadata', {
        query: { service, key, vms: vms.length === 0 ? undefined : vms },
      });
      session.print(found, () => valuesText(session.io, found));
    });

  metadata
    .command('set')
    .description('Write a metadata key of one or more VMs')
    .argument('<service>', 'name of the program that owns the key')
    .argument('<key>', 'name of the key')
    .argument('<value>', 'JSON such as 3, \'"text"\' or {"a":1}; null removes the key', json)
    .argument('<vms...>', 'names or ids of VMs')
    .option(
      '--expected <value>',
      'set only if the key has this JSON value; null: only if it is unset',
      json,
    )
    .option(
      '--revision <number>',
      'set only if the VM has this revision, as shown by `get`',
      wholeNumber(0, Number.MAX_SAFE_INTEGER),
    )
    .note('Each VM succeeds or fails on its own. The exit status is 1 if any failed.')
    .examples(
      'holdfast vm metadata set backup last \'{"at":3}\' web db',
      '# Compare-and-set',
      'holdfast vm metadata set backup count 4 web --expected 3',
    )
    .action(async (service, key, value, vms, { expected, revision }) => {
      const changes = vms.map((vm) => ({
        vm,
        service,
        key,
        value: value.json,
        ...(expected === undefined ? {} : { expected: expected.json }),
        ...(revision === undefined ? {} : { revision }),
      }));
      const outcomes = await session.call('PUT /v1/metadata', { body: { changes } });
      session.print(outcomes, () => outcomesText(session.io, outcomes));
      // The printed outcomes say which values were not changed, and why.
      if (outcomes.some((one) => !one.done)) throw new AlreadyReported();
    });
}

/** Returns the value in an object, because null is a value, too. */
function json(text: string): { readonly json: JsonValue } {
  let value: JsonValue;
  try {
    value = JSON.parse(text) as JsonValue;
  } catch {
    throw new InvalidArgumentError('Expected JSON, such as 3, \'"text"\' or {"a":1}.');
  }
  const problem = inexactNumber(text);
  if (problem === null) return { json: value };
  throw new InvalidArgumentError(`${problem}. Store it as a string, such as '"123"'.`);
}

function valuesText(io: Io, { values, without, inaccessible }: MetadataValuesReply): string {
  const rows = [
    ...values.map((one) => [one.name, one.revision, JSON.stringify(one.value)]),
    ...without.map((name) => [name, '', io.style('yellow', 'no such key')]),
    ...inaccessible.map((name) => [name, '', io.style('red', 'inaccessible')]),
  ];
  return rows.length === 0
    ? 'No VM has this key.\n'
    : columns(io, ['VM', 'REVISION', 'VALUE'], rows);
}

function outcomesText(io: Io, outcomes: readonly MetadataOutcomeReply[]): string {
  return tableOf(io, outcomes, ({ vm, done, message }) => ({
    VM: vm,
    RESULT: done ? 'set' : io.style('red', message ?? ''),
  }));
}
