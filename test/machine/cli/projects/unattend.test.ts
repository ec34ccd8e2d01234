// The answer file for Windows: how it gets into a template and its clones, and who can read it.

import { writeFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { stringify } from 'yaml';
import { seedFiles } from '../../../../src/qemu/devices/seed-files.ts';
import { password } from '../access/remote-host.ts';
import { served } from '../served-cluster.ts';
import { twoProjects } from './two-projects.ts';

const xml = (body: string, encoding = 'utf-8') =>
  `<?xml version="1.0" encoding="${encoding}"?>\n<unattend>${body}</unattend>\n`;
const body =
  '<a>{{name}} {{ address }} {{ip}} {{gateway}} {{nic0.dns}} {{mac}} $&amp; Jörg-hunter2</a>';
const create = 'vm create win --os windows --memory 96M --disk 4M --nic bridge=br0,vlan=20';
const ip = '--ip 192.0.2.5/24,gateway=192.0.2.1,dns=192.0.2.2';

it.each([
  ['UTF-8', Buffer.from(xml(body))],
  ['UTF-8 with a BOM and CRLF', Buffer.from(`\ufeff${xml(body).replaceAll('\n', '\r\n')}`)],
  ['UTF-16', Buffer.from(`\ufeff${xml(body, 'UTF-16')}`, 'utf16le')],
  ['big-endian UTF-16', Buffer.from(`\ufeff${xml(body, 'UTF-16')}`, 'utf16le').swap16()],
])("fills a template's file in %s in for each clone", async (_, bytes) => {
  const { run, file, manager } = await served();
  const path = file('unattend.xml', '');
  writeFileSync(path, bytes);
  await run(`${create} --template --unattend ${path}`);
  expect(await run(`vm clone win sql_1.example.com ${ip}`)).toMatchObject({ status: 0 });
  const { spec } = manager.vm('sql_1.example.com');
  const files = seedFiles({ vm: '1', ...spec } as never, spec.cloudInit ?? {});
  const mac = spec.nics?.[0]?.mac.toUpperCase().replaceAll(':', '-');
  const filled = xml(
    `<a>sql-1 192.0.2.5/24 192.0.2.5 192.0.2.1 192.0.2.2 ${mac} $&amp; Jörg-hunter2</a>`,
  );
  expect([files['Autounattend.xml'], files['Unattend.xml']]).toEqual([filled, filled]);
});

it('refuses a file, a name or a missing address at which Setup would stop', async () => {
  const { run, file, manager } = await served();
  const option = (text: string) => `--unattend ${file('unattend.xml', text)}`;
  for (const [text, message] of [
    [xml('<a>'), 'not well-formed'],
    ['<domain/>', 'whose root element is <unattend>'],
    [xml('{{nmae}}'), 'there is no placeholder {{nmae}}'],
    [xml('{{nic1.mac}}'), 'the VM has no such value'],
    [xml('x'.repeat(40_000)), 'the limit is 32'],
  ] as const)
    expect.soft((await run(`${create} ${option(text)}`)).err).toContain(message);
  await run(`${create} --template ${option(xml(body))}`);
  for (const [line, message] of [
    ['sql1', 'the answer file has {{address}}'],
    [`accounting-sql-1 ${ip}`, 'at most 15 characters'],
    [`123 ${ip}`, 'digits alone'],
  ] as const)
    expect.soft((await run(`vm clone win ${line}`)).err).toContain(message);
  expect(JSON.parse((await run('vm list -o json')).out)).toHaveLength(1);
  await run(`vm clone win sql1 ${option(xml('{{name}}'))}`);
  // Windows has its name by then.
  expect(await run('vm set sql1 --name accounting-sql-1')).toMatchObject({ status: 0 });
  await run('vm set accounting-sql-1 --unset unattend');
  expect(manager.vm('accounting-sql-1').spec.cloudInit).toEqual({});
});

it('shows it to operators, and neither to viewers nor in plans and events', async () => {
  const { run, file, ann, as, access } = await twoProjects();
  await run(`${create} --project shop`);
  file('unattend.xml', xml(body));
  const vm = {
    ...{ name: 'win', os: 'windows', memory: '96MiB', disks: ['4MiB'], project: 'shop' },
    ...{ template: true, timeZone: 'Europe/Berlin', nics: [{ bridge: 'br0', vlan: 20 }] },
    cloudInit: { unattendFile: 'unattend.xml' },
  };
  const apply = () => run(['apply', '-f', file('win.yaml', stringify(vm))]);
  const { out } = await apply();
  expect(out).toContain('cloudInit.unattend: none -> (new text)');
  expect((await apply()).out).toContain('1 unchanged');
  expect((await ann('GET /v1/vms/win')).text).toContain('hunter2');
  await access.users.create({ name: 'vic', role: 'viewer', password });
  const viewer = as(await access.logins.login('vic', password, 'test'));
  const events = (await ann('GET /v1/history?limit=1000')).text;
  expect(events).toContain('unattend');
  const replies = [await viewer('GET /v1/vms/win'), await viewer('GET /v1/vms')];
  expect(replies.map(({ status }) => status)).toEqual([200, 200]);
  for (const text of [out, events, (await run('vm show win')).out, ...replies.map((it) => it.text)])
    expect(text).not.toContain('hunter2');
  expect((await run('vm set win --time-zone Mars/Olympus')).err).toContain('no time zone');
});
