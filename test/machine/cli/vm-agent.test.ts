// `holdfast vm agent` and its routes, on a simulated cluster whose guests get a scripted agent.

import { expect, it, onTestFinished, vi } from 'vitest';
import { hostId } from '../../../src/model/ids.ts';
import type { AgentOutcome } from '../../../src/ports/hypervisor/guest-agent.ts';
import { GuestHandle } from '../../../src/simulator/world/guest/guest-handle.ts';
import { remoteHost } from './access/remote-host.ts';
import { served, webVm } from './served-cluster.ts';

const started = { kind: 'done', result: { pid: 7 } } as const;
const nothing = { kind: 'done', result: null } as const;
const lost = { kind: 'lost', why: 'the guest agent does not answer' } as const;
const frozen = { kind: 'notNow', why: 'the guest is frozen' } as const;

function ended(exitCode: number, text: string, isTruncated = false): AgentOutcome {
  const stdout = { base64: btoa(text), isTruncated };
  const stderr = { base64: '', isTruncated: false };
  return { kind: 'done', result: { exitCode, signal: null, stdout, stderr } };
}

/** The agent gives these outcomes in turn, and then reports a program that still runs. Returns what it was asked. */
function script(...outcomes: AgentOutcome[]): unknown[] {
  const requests: unknown[] = [];
  async function run(_name: string, request: unknown) {
    requests.push(request);
    return outcomes.shift() ?? nothing;
  }
  const agent = vi.spyOn(GuestHandle.prototype, 'agent', 'get').mockReturnValue({ run });
  onTestFinished(() => agent.mockRestore());
  return requests;
}

it('reaches a guest on another host, and passes on output and failure', async () => {
  const { run, runVm, file } = await served();
  await runVm('web', 'host-2');
  script({ kind: 'done', result: { version: '7.2' } });
  expect((await run('vm agent web ping')).out).toContain('version 7.2');

  const requests = script(frozen, started, nothing, lost, frozen, ended(3, '\u001b[2J\r\n', true));
  expect(await run(`vm agent web exec --input-file ${file('in', 'hi')} -- ps -o pid -h`)).toEqual({
    status: 1,
    out: '\\u001b[2J\n',
    err: 'warning: Standard output was truncated to 256 KiB.\nerror: ps exited with code 3.\n',
  });
  expect(requests[1]).toEqual({ program: 'ps', args: ['-o', 'pid', '-h'], input: 'hi' });
  await run(`vm agent web set-password root --password-file ${file('password', 'secret\n')}`);
  expect(requests.at(-1)).toEqual({ user: 'root', password: 'secret' });
});

it('says why there is no result, and never starts a program twice', async () => {
  const { run, runVm, addVm } = await served();
  await addVm('off');
  await runVm('web', 'host-2');
  expect((await run('vm agent off ping')).err).toContain('VM off is not running');
  expect((await run('vm agent web ping')).err).toContain('runs no guest agent\nInstall');
  const requests = script(lost);
  expect((await run('vm agent web exec true')).err).toContain('may or may not have happened');
  expect(requests).toHaveLength(1);
  script(started);
  expect((await run('vm agent web exec --timeout 2s yes')).err).toMatch(/goes on .* pid 7/);
  script(started, { kind: 'refused', why: 'no such pid' });
  expect((await run('vm agent web exec reboot')).err).toContain('pid 7, and its result is unknown');
  for (const wrong of ['exec', 'exec --timeout 11m true', 'ping x', 'set-password root secret']) {
    expect((await run(`vm agent web ${wrong}`)).status).toBe(2);
  }
});

it('waits for a program through a migration', async () => {
  const { cluster, manager, runVm } = await served();
  await runVm('web', 'host-2');
  script(started);
  const { guestAgents } = cluster.machine('host-1').manager;
  const end = guestAgents.exec('web', { program: 'sleep', timeoutMs: 600_000 });
  const [migration] = await manager.migrations.start('web', { to: hostId('host-3') });
  await manager.migrations.wait(migration?.id ?? '');
  expect(cluster.machine('host-3').guest('web').state).toBe('running');
  const requests = script(ended(0, ''));
  expect(await cluster.wait(end)).toMatchObject({ exitCode: 0 });
  expect(requests).toEqual([{ pid: 7 }]);
});

it('needs an operator, and is audited without secrets', async () => {
  const { call, tokenOf, events, manager } = await remoteHost();
  await manager.createVm(webVm);
  await manager.startVm('web', {});
  const [viewer, operator] = [await tokenOf('viewer'), await tokenOf('operator')];
  script(started, ended(0, 'secret'));
  const bodies = {
    exec: { program: 'cat', args: ['secret'], input: 'secret' },
    'set-password': { user: 'root', password: 'secret' },
  };
  for (const [action, body] of Object.entries(bodies)) {
    const route = `POST /v1/vms/web/agent/${action}`;
    expect((await call(route, viewer, body)).status).toBe(403);
    expect((await call(route, operator, body)).status).toBe(200);
    const refusal = await call(route, operator, { ...body, args: 'secret' });
    expect(refusal.status).toBe(400);
    expect(refusal.body['message']).not.toContain('secret');
  }
  expect(events.filter(({ audit }) => audit?.result === 'ok')).toMatchObject([
    { vmName: 'web', audit: { fields: { program: 'cat' } } },
    { vmName: 'web', audit: { fields: { user: 'root' } } },
  ]);
  expect(JSON.stringify([events, manager.events()])).not.toContain('secret');
});
