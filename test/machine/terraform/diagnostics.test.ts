// The provider shows errors in the words of a configuration, and takes them from their data.

import { expect, it } from 'vitest';
import { ApiError } from '../../../src/api/client/errors.ts';
import { refused } from '../../../src/manager/refused.ts';
import { errorData, HoldfastError } from '../../../src/model/errors.ts';
import { action, advise } from '../../../src/model/facts/action.ts';
import { Diagnostics } from '../../../src/terraform/diagnostics.ts';
import { vmResource } from '../../../src/terraform/resources/vm/vm.ts';

function shown(error: HoldfastError) {
  const diagnostics = new Diagnostics(vmResource.attributes);
  diagnostics.failure('Cannot change VM web', new ApiError(errorData(error)));
  const [{ detail, attribute } = {}] = diagnostics.list;
  return { detail, steps: attribute?.steps };
}

it.each([
  [action('POST /v1/vms/:vm/stop', { vm: 'web' }), 'power = "off"', 'power'],
  [
    action('PATCH /v1/vms/:vm', { vm: 'web', body: { template: false } }),
    'template = false',
    'template',
  ],
  [action('GET /v1/hosts'), 'holdfast host list', null],
])('shows %j as `%s`', (advised, text, attributeName) => {
  const error = new HoldfastError('conflict', 'No', { hint: advise`Any words: ${advised}.` });
  expect(shown(error)).toEqual({
    detail: `No\n\nAny words: \`${text}\`.`,
    steps: attributeName ? [{ attributeName }] : undefined,
  });
});

it('shows a refused key as its attribute, without the flags of the CLI', () => {
  const { detail, steps } = shown(refused('bootOrder', 'it is wrong', 'Add one with `--nic`.'));
  expect(detail).toMatch(/^`boot_order`: it is wrong\n/);
  expect(detail).not.toContain('--nic');
  expect(steps).toEqual([{ attributeName: 'boot_order' }]);
});

it('spells the keys of an invalid configuration, and does not repeat a secret', () => {
  const disks = { boot: { sizeBytes: 'big' } };
  const config = { name: 'web', memoryBytes: 2 ** 27, disks, cloudInit: { userData: 4711 } };
  expect(vmResource.problems(config).map(({ text }) => text.split(':')[0])).toEqual(
    expect.arrayContaining(['`disk[0].size_bytes` is "big"', '`cloud_init.user_data` is wrong']),
  );
});
