// Runs Debian's fence agents. An agent reads its options from its standard input, so no argument has the password.

import { mkdtempDisposable, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { assertFenceAgent, type FenceAgent, fenceTimings } from '../model/ha/fence-agent.ts';
import type { FenceDevices } from '../ports/fence-devices.ts';
import { complaintOf, lacksPowerState } from './fence-complaints.ts';
import { machineBundles } from './http/trust-store.ts';
import { runTool, type ToolError } from './tool.ts';

type Power = 'on' | 'off';

export const fenceDevices: FenceDevices = {
  power: (agent) => run(agent, 'status'),
  async switchOff(agent, signal) {
    if ((await run(agent, 'off', signal)) !== 'off')
      throw new Error(`${agent.agent} reports power on`);
  },
};

async function run(
  agent: FenceAgent,
  action: 'status' | 'off',
  signal?: AbortSignal,
): Promise<Power> {
  // The setting may come from a file or from another release.
  assertFenceAgent(agent);
  const endsAtMs = performance.now() + fenceTimings.runMs[action];
  const { power, said } = await runAgent(agent, action, fenceTimings.runMs[action], signal);
  if (power !== null) return power;
  const { systems_uri: uri, ...options } = agent.options;
  const leftMs = Math.floor(endsAtMs - performance.now());
  // The agent says the same for a wrong password and a wrong URI. Without the URI it finds a machine by itself.
  if (uri !== undefined && lacksPowerState(said) && leftMs > 0) {
    const other = await runAgent({ ...agent, options }, 'status', leftMs, signal);
    if (other.power !== null)
      throw new Error(`${agent.address} has no machine at ${uri}, so check the option systems_uri`);
  }
  throw new Error(complaintOf(agent, said));
}

async function runAgent(
  agent: FenceAgent,
  action: 'status' | 'off',
  timeoutMs: number,
  signal?: AbortSignal,
): Promise<{ readonly power: Power | null; readonly said: string }> {
  const { options, env } = loginOf(agent);
  await using trust = await trustOf(agent);
  // The agent strips one pair of quotes, and would otherwise strip a value's own quotes and spaces.
  const lines = Object.entries({ ...options, action }).map(([name, it]) => `${name}="${it}"\n`);
  const { stdout, said } = await runTool(agent.agent, [], {
    input: lines.join(''),
    env: { ...env, ...trust.env, PYTHONWARNINGS: 'ignore' },
    timeoutMs,
    ...(signal && { signal }),
    // fence_redfish waits for its controller without a limit, and would then switch off a host that is back.
    endsWithCaller: true,
  }).then(
    (stdout) => ({ stdout, said: 'it reports no power state' }),
    // `status` exits with 2 for "off", which is also the code for bad arguments. So the output decides.
    (error: ToolError) => error,
  );
  const state = /^(?:Status:|Success: (?:Already|Powered)) (ON|OFF)$/m.exec(stdout)?.[1];
  return { power: state === undefined ? null : state === 'ON' ? 'on' : 'off', said };
}

function loginOf({ agent, address, username, password, options }: FenceAgent) {
  if (agent === 'fence_redfish') {
    const ip = address.includes(':') ? `[${address}]` : address;
    return { options: { ...options, ip, username, password }, env: {} };
  }
  // The IPMI agents would pass the password to `ipmitool` as an argument. They have no option for its flag -E, which
  // reads the environment instead, but they append the timeout to its command line as it is.
  return {
    options: { lanplus: '1', ...options, ip: address, username, ipmitool_timeout: '2 -E' },
    env: { IPMITOOL_PASSWORD: password },
  };
}

/** Python's `requests` takes its CAs from one file. */
async function trustOf({ agent, options }: FenceAgent) {
  const bundles = agent === 'fence_redfish' && !options['ssl_insecure'] ? machineBundles() : [];
  // The system's bundle is its default.
  if (bundles.length < 2) return { env: {}, [Symbol.asyncDispose]: async () => {} };
  const folder = await mkdtempDisposable(join(tmpdir(), 'holdfast-fence-'));
  const file = join(folder.path, 'ca.pem');
  await writeFile(file, bundles.join('\n'), 'latin1');
  const remove = () => folder.remove().catch(() => {});
  return { env: { REQUESTS_CA_BUNDLE: file }, [Symbol.asyncDispose]: remove };
}
