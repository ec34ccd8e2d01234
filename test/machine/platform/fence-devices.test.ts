// Debian's real fence agents: fence_redfish against a mock on loopback, and fence_ipmilan with a script as its ipmitool.

import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { FenceAgent } from '../../../src/model/ha/fence-agent.ts';
import { fenceDevices } from '../../../src/platform/fence-devices.ts';
import { runTool } from '../../../src/platform/tool.ts';
import { redfishMock } from '../../support/redfish-mock.ts';
import { testFolder } from '../cli/run-cli.ts';

const login = { username: 'fence', password: ' "pass=word #1\\" ' };
const common = { id: '1', address: '127.0.0.1', ...login };

function commandLines(): string {
  const read = (pid: string): string => {
    try {
      return readFileSync(`/proc/${pid}/cmdline`, 'utf8');
    } catch {
      return '';
    }
  };
  return readdirSync('/proc').map(read).join('\n');
}

/** Its power goes off only at the second look after the order, as a real machine's takes a moment. */
async function controller(more: { hasOpenRoot?: boolean } = {}) {
  const seen = { looksLeft: Infinity, commandLines: '' };
  const mock = await redfishMock({
    ...login,
    ...more,
    isOn: () => (seen.looksLeft -= 1) > 0,
    forceOff: () => Object.assign(seen, { looksLeft: 2, commandLines: commandLines() }),
  });
  onTestFinished(mock.close);
  const options = { ipport: String(mock.port), ssl_insecure: '1' };
  return { mock, seen, agent: { ...common, agent: 'fence_redfish', options } satisfies FenceAgent };
}

it('reads the power without a reset, and confirms "off" only once it is so', async () => {
  const { mock, seen, agent } = await controller();
  expect(await fenceDevices.power(agent)).toBe('on');
  expect(mock.resets).toEqual([]);

  await fenceDevices.switchOff(agent);
  expect(seen.looksLeft).toBe(0);
  expect(seen.commandLines).toContain('fence_redfish');
  expect(seen.commandLines).not.toContain('pass=word');

  expect(await fenceDevices.power(agent)).toBe('off');
  await fenceDevices.switchOff(agent);
  expect(mock.resets).toEqual(['ForceOff']);
});

it('takes no failure for "off"', async () => {
  const { mock, agent } = await controller();
  const wrongPassword = fenceDevices.switchOff({ ...agent, password: 'wrong' });
  await expect(wrongPassword).rejects.toThrow('127.0.0.1 refuses the login');
  const verifying = { ...agent, options: { ipport: agent.options.ipport } };
  await expect(fenceDevices.switchOff(verifying)).rejects.toThrow(
    'a certificate that this host does not trust',
  );
  expect(mock.resets).toEqual([]);
  mock.close();
  const closed = await fenceDevices.switchOff(agent).catch(String);
  expect(closed).toBe('Error: 127.0.0.1 does not answer: it refuses the connection');
});

it('tells a wrong password from a wrong URI', async () => {
  const { agent } = await controller({ hasOpenRoot: false });
  const power = (password: string, options = {}) =>
    fenceDevices.power({ ...agent, password, options: { ...agent.options, ...options } });
  const options = { systems_uri: '/redfish/v1/Systems/2' };
  await expect(power('wrong')).rejects.toThrow('refuses the login');
  await expect(power('wrong', options)).rejects.toThrow('refuses the login');
  await expect(power(agent.password, options)).rejects.toThrow(/has no machine.*systems_uri$/);
  await expect(power(agent.password, { redfish_uri: '/v2' })).rejects.toThrow('redfish_uri');
});

it.each(['SSL_CERT_FILE', 'NODE_EXTRA_CA_CERTS'])('trusts the CAs in %s', async (name) => {
  const { mock, agent } = await controller();
  const file = join(testFolder(), 'ca.pem');
  writeFileSync(file, mock.ca);
  vi.stubEnv(name, file);
  onTestFinished(() => void vi.unstubAllEnvs());
  const verifying = { ...agent, options: { ipport: agent.options.ipport } };
  // The chain is accepted, and only then is the name compared.
  await expect(fenceDevices.power(verifying)).rejects.toThrow('a certificate for another name');
});

it.each(['aborts', 'dies'])(
  'ends an agent whose controller hangs when its caller %s',
  async (how) => {
    const server = createServer().listen(0, '127.0.0.1');
    onTestFinished(() => void server.close());
    await once(server, 'listening');
    const options = { ipport: String((server.address() as AddressInfo).port) };
    const agent = { ...common, agent: 'fence_redfish', options };
    const script = `
    const { fenceDevices } = await import(process.argv[1]);
    const abort = new AbortController();
    process.stdin.on('data', () => abort.abort());
    await fenceDevices.switchOff(${JSON.stringify(agent)}, abort.signal).catch(() => {});`;
    const module = join(import.meta.dirname, '../../../src/platform/fence-devices.ts');
    const caller = spawn(process.execPath, ['--input-type=module', '--eval', script, module]);
    onTestFinished(() => void caller.kill('SIGKILL'));
    const [socket] = (await once(server, 'connection')) as [Socket];
    onTestFinished(() => void socket.destroy());
    if (how === 'dies') caller.kill('SIGKILL');
    else caller.stdin.write('abort');
    await once(socket.resume(), 'end');
    expect(socket.readableEnded).toBe(true);
  },
);

it('says that an agent is not installed', async () => {
  await expect(runTool('fence_absent', [], { endsWithCaller: true })).rejects.toMatchObject({
    isMissing: true,
  });
});

it('runs no agent with a stored option that names a command', async () => {
  const { agent } = await controller();
  const options = { ...agent.options, password_script: 'true' };
  await expect(fenceDevices.power({ ...agent, options })).rejects.toThrow(/takes only the options/);
});

it('gives ipmitool the password in its environment', async () => {
  const folder = testFolder();
  const script = (name: string, text: string) =>
    writeFileSync(join(folder, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  script(
    'ipmitool',
    `printf '%s|' "$IPMITOOL_PASSWORD" "$@" >${folder}/call; echo Chassis Power is on`,
  );
  script('fence_ipmilan', `(cat; echo ipmitool_path=${folder}/ipmitool) | /usr/sbin/fence_ipmilan`);
  vi.stubEnv('PATH', `${folder}:${process.env['PATH']}`);
  onTestFinished(() => void vi.unstubAllEnvs());

  expect(await fenceDevices.power({ ...common, agent: 'fence_ipmilan', options: {} })).toBe('on');
  const [password, ...args] = readFileSync(join(folder, 'call'), 'utf8').split('|');
  expect(password).toBe(login.password);
  // The later of -P and -E counts.
  expect(args.join(' ')).toMatch(
    /^-I lanplus -H 127.0.0.1 .*-U fence -P {2}.*-E chassis power status $/,
  );
});
