// An action of the API's advice, and the command that is printed for it, do the same.

import { expect, it } from 'vitest';
import { silentProgram } from '../../../scripts/reference/command-tree.ts';
import { requestFor } from '../../../src/api/routes/call.ts';
import { routeList } from '../../../src/api/routes/route-list.ts';
import { scanLine } from '../../../src/cli/syntax/scan-line.ts';
import { type ActionRoute, action, commandOf } from '../../../src/model/facts/action.ts';
import { served } from './served-cluster.ts';

it('prints only commands and options that exist', () => {
  const lines = routeList
    .flatMap(({ key }) =>
      [{}, { vm: 'db', host: 'h1', job: 'nightly', from: 'debian-13' }].map((params) =>
        commandOf({ route: key as ActionRoute, params }).replace(/ --(vm|host|job|from) \S+/g, ''),
      ),
    )
    .filter((line) => !line.startsWith('holdfast api '));
  expect(lines).toContain('holdfast host show h1');
  const program = silentProgram();
  const wrong = lines.filter((line) => {
    const words = line.replace('maintenance ON', 'maintenance off').split(' ').slice(1);
    const { command, tokens } = scanLine(program, words);
    const isGroup = command.commands.length > 0;
    return tokens.some((one) =>
      one.kind === 'option' ? !one.option : isGroup && one.kind === 'operand',
    );
  });
  expect(wrong).toEqual([]);
});

it('changes a VM in the same way by its request and by its command', async () => {
  const { addVm, run, send, manager } = await served();
  const disks = [{ sizeBytes: 2 ** 22 }, { sizeBytes: 2 ** 22 }];
  for (const name of ['a', 'b']) {
    const rules = { separate: name, separateRequired: true, together: name };
    await addVm(name, {
      ...rules,
      disks,
      cpus: 2,
      affinity: { hosts: ['host-1'], required: true },
    });
  }
  const change = (body: object) => (vm: string) => action('PATCH /v1/vms/:vm', { vm, body });
  const specOf = (vm: string) => JSON.stringify(manager.vm(vm).spec).replaceAll(`"${vm}"`, 'NAME');
  for (const actionFor of [
    change({ protected: false, cpus: 1, memoryBytes: 2 ** 27 }),
    change({ separateRequired: false }),
    change({ separate: null, together: null, affinity: null, checks: [], cpuFlags: [] }),
    (vm: string) =>
      action('POST /v1/vms/:vm/required', { vm, body: { disk: 'disk1', required: false } }),
    (vm: string) =>
      action('POST /v1/vms/:vm/disks/:disk/policy', {
        vm,
        disk: 'disk1',
        body: { policy: 'single' },
      }),
  ]) {
    const before = specOf('a');
    const { method, path, body } = requestFor(actionFor('a'));
    expect((await send(`${method} ${path}`, JSON.stringify(body))).status).toBe(200);
    expect((await run(commandOf(actionFor('b')).split(' ').slice(1))).status).toBe(0);
    expect(specOf('a')).not.toBe(before);
    expect(specOf('b')).toBe(specOf('a'));
  }
});
