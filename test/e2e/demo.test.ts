// The demo as its users run it: real daemons, a real object store, real guests, one host killed. Its
// contract is checked field by field, and so is that nothing of it stays behind.

import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { describe, expect, it } from 'vitest';
import { run } from '../../src/lab/program.ts';
import { firstOf, inLongRun, isLongRun } from '../support/effort.ts';
import {
  commandAfter,
  expectNothingLeft,
  folder,
  holdfast,
  holdfastBehind,
  namespacesLeft,
  processesLeft,
  skipKvmProbe,
  timelineOf,
} from './support/demo-run.ts';
import { patienceMs } from './support/real-cluster.ts';

/** Root without the capabilities that namespaces and taps need. Unlike another user, it can read the checkout. */
const unprivileged = ['setpriv', '--bounding-set=-sys_admin,-net_admin', '--inh-caps=-all', '--'];

/** Fetches the URL of the `curl` command that the demo has printed, from where that command would. */
async function askService(err: string) {
  const command = commandAfter(err, 'Reach the service of vm-1 with:');
  const get = `fetch('${command.at(-1)}').then((reply) => reply.text()).then(console.log)`;
  return JSON.parse(
    await run([...command.slice(0, command.indexOf('curl')), process.execPath, '-e', get]),
  );
}

/** Logs in as the web UI does with the link that the demo has printed. Resolves with the status of the reply. */
async function logIn(err: string): Promise<number> {
  const title = 'Open the web UI, and accept its certificate. This login link works once:';
  const { origin, hash } = new URL(commandAfter(err, title)[0]);
  expect(origin).toMatch(/^https:\/\/127\./);
  const call = request(`${origin}/v1/browser-session`, {
    method: 'POST',
    headers: { origin, 'content-type': 'application/json' },
    ca: readFileSync(join(folder, 'host-2', 'ca.crt')),
    servername: 'host-2',
    agent: false,
  });
  const [reply] = await once(call.end(JSON.stringify({ link: hash.split('=')[1] })), 'response');
  return reply.resume().statusCode;
}

describe('the demo', () => {
  it('shows that a VM runs on elsewhere with all its data, and answers at the same address', async () => {
    const { status, out, err } = await holdfast('demo', '--json', '--dir', folder).finished;
    const lines = out.trim().split('\n');
    const result = JSON.parse(lines.at(-1) as string);
    expect({ status, ok: result.ok, err }).toEqual({ status: 0, ok: true, err });
    expect(Object.keys(result).sort()).toEqual(
      ['accelerator', 'hosts', 'maxInstancesAtOnce', 'ok', 'serviceDownMs', 'vms'].sort(),
    );
    expect(result).toMatchObject({
      hosts: 3,
      maxInstancesAtOnce: 1,
      accelerator: expect.stringMatching(/^(kvm|tcg)$/),
    });
    const [moved, stayed, ...others] = result.vms;
    expect(others).toEqual([]);

    expect(moved).toEqual({
      name: 'vm-1',
      from: 'host-1',
      to: expect.stringMatching(/^host-[23]$/),
      lastAcknowledged: expect.any(Number),
      firstReadAfter: expect.any(Number),
      lost: 0,
      recovery: {
        failedAtMs: 0,
        detectedAtMs: expect.any(Number),
        lockFreeAtMs: expect.any(Number),
        accessibleAtMs: expect.any(Number),
        placedAtMs: expect.any(Number),
        startedAtMs: expect.any(Number),
        guestReadyAtMs: expect.any(Number),
      },
    });
    expect(moved.lastAcknowledged).toBeGreaterThanOrEqual(5);
    expect(moved.firstReadAfter).toBeGreaterThanOrEqual(moved.lastAcknowledged);
    // At most one number was written without its report coming out any more.
    expect(moved.firstReadAfter).toBeLessThanOrEqual(moved.lastAcknowledged + 1);
    const { detectedAtMs, placedAtMs, startedAtMs, guestReadyAtMs } = moved.recovery;
    const times = [0, detectedAtMs, placedAtMs, startedAtMs, guestReadyAtMs];
    expect(times).toEqual([...times].sort((a, b) => a - b));

    expect(stayed).toMatchObject({
      name: 'vm-2',
      from: 'host-2',
      to: 'host-2',
      lost: 0,
      recovery: null,
    });
    expect(err).toMatch(/failure .*host-1 lost power/);
    for (const moment of ['detected', 'lock free', 'placed', 'started', 'first guest report']) {
      expect(err).toMatch(new RegExp(`\\d s +${moment} `));
    }
    expect(err).toContain('each host is a network namespace');
    expect(timelineOf(err).at(-1)).toEqual({
      seconds: (result.serviceDownMs / 1000).toFixed(2),
      what: 'service answers',
      text: expect.stringContaining('http://192.0.2.11/'),
    });
    expect(result.serviceDownMs).toBeGreaterThan(placedAtMs);
    await expectNothingLeft();
  });

  // Its parts have quicker tests: `--stop` in the file below, the login link in web-ui.test.ts, and forwarded ports in
  // test/machine/qemu/network.test.ts.
  inLongRun('test/machine/cli/demo-parts.test.ts', () => {
    it.each([
      {
        network: 'user networking',
        prefix: unprivileged,
        says: 'using restricted user networking',
        namespaces: 0,
      },
      {
        network: 'namespaces',
        prefix: [],
        says: 'each host is a network namespace',
        namespaces: 4,
      },
    ])(
      'keeps the cluster and its service with $network, and ends it when told',
      async ({ prefix, says, namespaces }) => {
        skipKvmProbe();
        const demo = holdfastBehind(prefix, 'demo', '--json', '--keep', '--vms=1', '--dir', folder);
        const { status, out, err } = await demo.finished;
        expect({ status, err }).toEqual({ status: 0, err: expect.stringContaining(says) });
        expect(timelineOf(err).at(-1).what).toBe('service answers');
        expect(namespacesLeft()).toHaveLength(namespaces);
        const { context, vms } = JSON.parse(out.trim().split('\n').at(-1) as string);
        expect(await askService(err)).toMatchObject({
          counterAtBoot: vms[0].firstReadAfter,
          intact: true,
        });
        expect([await logIn(err), await logIn(err)]).toEqual([201, 401]);
        const list = await holdfast('vm', 'list', '--output', 'json', '--context', context)
          .finished;
        expect(JSON.parse(list.out)).toMatchObject([{ power: 'running' }]);
        const stopped = await holdfast('demo', '--stop', '--context', context).finished;
        expect(stopped).toMatchObject({ status: 0 });
        await expectNothingLeft();
      },
    );
  });

  it.each(
    firstOf(1, [
      ['SIGHUP', 'working in'],
      ['SIGTERM', 'started host-2 on'],
      ['SIGINT', 'started vm-1 on host-1'],
      ['SIGINT', 'host-1 lost power'],
    ] as const),
  )('leaves nothing behind after %s', async (signal, moment) => {
    skipKvmProbe();
    const demo = holdfast('demo', '--json', '--dir', folder);
    await demo.said(moment);
    demo.child.kill(signal);
    const { status, out } = await demo.finished;
    expect(status).toBe(1);
    expect(JSON.parse(out.trim().split('\n').at(-1) as string)).toMatchObject({
      ok: false,
      error: { code: 'interrupted' },
    });
    await expectNothingLeft();
  });

  it('leaves nothing behind when it is killed itself', async () => {
    skipKvmProbe();
    const demo = holdfast('demo', '--dir', folder, '--json');
    await demo.said(isLongRun ? 'started vm-1 on host-1' : 'started host-1 on');
    demo.child.kill('SIGKILL');
    await demo.finished;
    await expect
      .poll(() => [...processesLeft(), existsSync(folder)], { timeout: patienceMs, interval: 200 })
      .toEqual([false]);
    await expectNothingLeft();
  });

  it('fails, and leaves nothing behind, when a daemon dies during its preparation', async () => {
    skipKvmProbe();
    const demo = holdfast('demo', '--json', '--dir', folder);
    await demo.said('started host-2 on');
    const daemon = processesLeft().find((line) => line.includes('host-2/config.yaml'));
    process.kill(Number(daemon?.split(' ')[0]), 'SIGKILL');
    const { status, out, err } = await demo.finished;
    expect(status).toBe(1);
    expect(JSON.parse(out.trim().split('\n').at(-1) as string)).toMatchObject({ ok: false });
    expect(err).toMatch(/The daemon of host-2 exited: signal SIGKILL/);
    await expectNothingLeft();
  });
});
