// examples/ansible/guests.yaml and its inventory, as a user who is logged in over HTTPS, against real daemons and a
// Debian guest.

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { addressOf, besideHosts } from '../../../src/lab/infra/namespaces.ts';
import { bridgedLab } from '../../e2e/support/bridged-lab.ts';
import {
  address,
  image,
  MINUTE_MS,
  patiently,
  showConsolesOnFailure,
} from '../../e2e/support/debian-guest.ts';
import { ControlNode, changesIn } from './control-node.ts';

const playbook = 'ansible-playbook -i inventory.sh guests.yaml';

async function loggedIn(signal: AbortSignal) {
  const lab = await bridgedLab(signal, { ui: true });
  const [host] = lab.cluster.hosts;
  const asRoot = (line: string) => lab.holdfast(host, ...line.split(' '));
  const control = new ControlNode(lab.folder, besideHosts(lab.cluster.lab.id));
  await control.setUp();
  const url = `https://${addressOf('ha', 0)}:7443`;
  const { fingerprint } = JSON.parse(await asRoot('cluster remote-access status -o json'));
  control.write('password', 'correct horse battery');
  await asRoot(`user create ann --role operator --password-file ${control.example}/password`);
  control.write('token', await asRoot('token create ansible --user ann'));
  await control.sh(`holdfast login ${url} --fingerprint ${fingerprint} --token-file token`);
  return { lab, control, asRoot, url };
}

it('creates a VM, reaches its guest, and then changes nothing', {
  timeout: 30 * MINUTE_MS,
}, async ({ signal, onTestFinished }) => {
  const { lab, control, asRoot } = await loggedIn(signal);
  await asRoot(`image add debian-13 --from ${image}`);
  expect(changesIn(await control.sh(`${playbook} --check`))).toEqual({ localhost: 1 });
  expect(JSON.parse(await asRoot('vm list -o json'))).toEqual([]);

  const first = await control.run(playbook);
  const [vm] = JSON.parse(await asRoot('vm list -o json'));
  onTestFinished(showConsolesOnFailure(lab, vm?.id ?? ''));
  expect(first).toEqual({ status: 0, out: expect.not.stringContaining('fatal:'), err: '' });
  expect(changesIn(first.out)).toEqual({ localhost: 1, web: 2 });
  expect(changesIn(await control.sh(playbook))).toEqual({ localhost: 0, web: 0 });
  expect(changesIn(await control.sh(`${playbook} --check`))).toEqual({ localhost: 0, web: 0 });
  const motd = `ansible -i inventory.sh host_${vm.host} -u debian -m raw -a 'cat /etc/motd'`;
  expect(await control.sh(motd)).toContain('web: The web server');
  const variables = async () =>
    JSON.parse(await control.sh('ansible-inventory -i inventory.sh --host web'));
  await expect.poll(variables, patiently).toMatchObject({ holdfast_addresses: [address] });
});

it("evaluates no user's text, and names what is wrong", async ({ signal }) => {
  const { control, asRoot, url } = await loggedIn(signal);
  const description = "{{ 6 * 7 }} {% if true %}yes{% endif %} {{ lookup('env', 'HOME') }}";
  const vm = { name: 'db', memory: '96MiB', disks: ['1MiB'], tags: ['env=a.b/c'], description };
  control.write('db.yaml', JSON.stringify(vm));
  await control.sh('holdfast apply -f db.yaml');
  const copy = `-m copy -a 'content="<{{ holdfast_description }}>" dest=copied'`;
  const local = `ansible tag_env_a_b_c -c local ${copy}`;
  const copied = () => readFileSync(join(control.example, 'copied'), 'utf8');
  expect(await control.sh(`${local} -i inventory.sh`)).not.toContain('WARNING');
  expect(copied()).toBe(`<${description}>`);
  // The same inventory without the mark shows that this test would notice.
  control.write(
    'plain.sh',
    `#!/bin/sh\n./inventory.sh | tr -d '\\n' | sed -E 's/\\{ *"__ansible_unsafe": ("[^"]*") *\\}/\\1/g'`,
  );
  await control.sh(`chmod +x plain.sh; ${local} -i plain.sh`);
  expect(copied()).toMatch(/^<42 yes \//);

  control.write('vms/web.yaml', JSON.stringify({ ...vm, memroy: '1GiB' }));
  expect(await control.sh(playbook, 'fails')).toMatch(/web\.yaml.*memroy/);

  const [{ id }] = JSON.parse(await asRoot('token list -o json')).filter(
    ({ name }) => name === 'ansible',
  );
  await asRoot(`token revoke ${id}`);
  const failure = async () => (await control.sh(playbook, 'fails')).replace(/\s+/g, ' ');
  expect(await failure()).toContain('The token is invalid, expired or revoked');

  const closedPort = url.replace(/\d+$/, '1');
  await control.sh(`sed -i 's|${url}|${closedPort}|' ~/.config/holdfast/login.json`);
  expect(await failure()).toContain(`No host answers (${closedPort}`);
});
