// Runs Debian's fence agents. An agent reads its options from its standard input, so no argument has the password.

import { type FenceAgent, fenceAgentProblem, fenceTimings } from '../model/ha/fence-agent.ts';
import { printable } from '../model/text/printable.ts';
import type { FenceDevices } from '../ports/fence-devices.ts';
import { runTool, type ToolError } from './tool.ts';

const maxComplaintLength = 300;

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
): Promise<'on' | 'off'> {
  // The setting may come from a file or from another release.
  const problem = fenceAgentProblem(agent);
  if (problem !== null) throw new Error(problem);
  const { options, env } = loginOf(agent);
  // The agent strips one pair of quotes, and would otherwise strip a value's own quotes and spaces.
  const lines = Object.entries({ ...options, action }).map(([name, it]) => `${name}="${it}"\n`);
  const { stdout, said } = await runTool(agent.agent, [], {
    input: lines.join(''),
    env: { ...env, PYTHONWARNINGS: 'ignore' },
    timeoutMs: fenceTimings.runMs[action],
    ...(signal && { signal }),
    // fence_redfish waits for its controller without a limit, and would then switch off a host that is back.
    endsWithCaller: true,
  }).then(
    (stdout) => ({ stdout, said: 'it reports no power state' }),
    // `status` exits with 2 for "off", which is also the code for bad arguments. So the output decides.
    (error: ToolError) => error,
  );
  const state = /^(?:Status:|Success: (?:Already|Powered)) (ON|OFF)$/m.exec(stdout)?.[1];
  if (state !== undefined) return state === 'ON' ? 'on' : 'off';
  throw new Error(`${agent.agent} failed: ${complaintOf(said, agent.password)}`);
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

/** Without the log's dates and Python's addresses, so that the same fault has the same words. */
function complaintOf(said: string, password: string): string {
  const lines = said
    .replaceAll(password, '[password]')
    .split('; ')
    .map((line) =>
      line.replace(/^[\d-]+ [\d:,]+ \w+: (Failed: )?|<[\w.]+ object at \w+>[:,] /g, ''),
    )
    .filter((line) => line.trim() !== '' && !line.startsWith("Please use '-h'"));
  const last = printable(lines.at(-1) ?? '').slice(0, maxComplaintLength);
  // fence_redfish ignores the status of a reply, and then misses a key in its body.
  const isRefusal = /^(KeyError|Unable to get PowerState)/.test(last);
  return isRefusal
    ? `the controller refuses, so check the user name and the password (${last})`
    : last;
}
