// A host's fence agent: a program from Debian's `fence-agents` that switches the host off through its management
// controller (BMC). Agents and options are listed here, because others run commands, write files, or report "off" for a
// host that still has power.

import { badField } from '../errors.ts';
import type { HostId } from '../ids.ts';

const seconds = { pattern: /^[12]?\d$/, expected: 'a number of seconds up to 29' };
const port = { pattern: /^[1-9]\d{0,4}$/, expected: 'a port' };
const uri = { pattern: /^\/[\w./~%:-]{0,200}$/, expected: 'a path that begins with /' };

type OptionRules = Readonly<Record<string, { pattern: RegExp; expected: string }>>;

const redfishOptions: OptionRules = {
  ipport: port,
  // The agent takes any value as true, also 0.
  ssl_insecure: { pattern: /^1$/, expected: '1' },
  systems_uri: uri,
  redfish_uri: uri,
};

const ipmiOptions: OptionRules = {
  ipport: port,
  lanplus: { pattern: /^[01]$/, expected: '0 or 1' },
  cipher: { pattern: /^\d{1,2}$/, expected: 'the number of a cipher suite' },
  privlvl: { pattern: /^(operator|administrator)$/, expected: 'operator or administrator' },
  target: { pattern: /^(0x[\da-f]{1,2}|\d{1,3})$/i, expected: 'an IPMB address, such as 0x82' },
  power_wait: seconds,
};

/** The options of each agent, by the agent's own names. */
export const fenceAgentOptions = {
  fence_redfish: redfishOptions,
  fence_ipmilan: ipmiOptions,
  fence_idrac: ipmiOptions,
  fence_ilo3: ipmiOptions,
  fence_ilo4: ipmiOptions,
  fence_ilo5: ipmiOptions,
  fence_imm: ipmiOptions,
} as const;

export type FenceProgram = keyof typeof fenceAgentOptions;

export const fencePrograms = Object.keys(fenceAgentOptions) as FenceProgram[];

export type FenceAgent = {
  /** Random, and new with each change. */
  readonly id: string;
  readonly agent: FenceProgram;
  readonly address: string;
  readonly username: string;
  readonly password: string;
  readonly options: Readonly<Record<string, string>>;
};

/** What one host has found wrong with another host's agent. */
export type FenceFault = {
  readonly host: HostId;
  /** The `id` of the agent. */
  readonly setting: string;
  readonly text: string;
  /** The agent has reported "off" while the host was up, or another host has died by its order. So its "off" proves nothing. */
  readonly isOtherMachine?: true;
  /** The fault was found in an attempt to switch the host off. */
  readonly wasSwitchingOff?: true;
  /** The agent reads the power state but has not switched it, so no check can show that this is over. */
  readonly cannotSwitch?: true;
};

/** Whether the fault stands until the agent is set again, whatever a check finds. */
export const isLasting = (fault: FenceFault): boolean =>
  fault.isOtherMachine === true || fault.cannotSwitch === true;

export const fenceTimings = {
  /** For how long most hosts must agree that a host is silent. Hosts return from a network outage some seconds apart. */
  agreementMs: 10_000,
  /** A run of the agent is ended after this time. */
  runMs: { status: 30_000, off: 50_000 },
  /** For how long a host that has agreed keeps from siding with the silent host. It outlasts the run. */
  promiseMs: 60_000,
  /** If another host falls silent within this time after a fence order, the agent may have powered off the wrong host.
   * A new master repeats the order well within this time. */
  blameMs: 180_000,
  /** Each host checks one agent in this time. */
  checkIntervalMs: 300_000,
} as const;

/** Throws if the agent must not be run. The error does not quote the password. */
export function assertFenceAgent(given: Omit<FenceAgent, 'id'>): void {
  const { agent, address, options } = given;
  if (!Object.hasOwn(fenceAgentOptions, agent))
    throw badField('agent', `The fence agent must be one of ${fencePrograms.join(', ')}`);
  if (!/^([a-z\d][a-z\d.-]*|[\da-f]*:[\da-f]*:[\da-f:.]*)$/i.test(address)) {
    const text =
      'The address must be a host name or an IP address. Give a port as the option ipport';
    throw badField('address', text);
  }
  // The agent reads one option from each line.
  for (const key of ['username', 'password'] as const)
    if (!/^[ -~]+$/.test(given[key]))
      throw badField(
        key,
        'The user name and the password may have only printable ASCII characters',
      );
  const rules = fenceAgentOptions[agent];
  for (const [name, value] of Object.entries(options)) {
    const rule = Object.hasOwn(rules, name) ? rules[name] : undefined;
    if (rule === undefined)
      throw badField('options', `${agent} takes only the options ${Object.keys(rules).join(', ')}`);
    if (!rule.pattern.test(value))
      throw badField('options', `The option ${name} must be ${rule.expected}`);
  }
}

/** Equal for two agents that are known to switch the same machine. */
export function controllerOf({ address, options }: FenceAgent): string {
  const { ipport = '', systems_uri = '', target = '' } = options;
  return [address.toLowerCase(), ipport, systems_uri, target].join(' ');
}

/** From words such as `ipport=8443`. */
export function parseOptions(words: readonly string[]): Record<string, string> {
  return Object.fromEntries(
    words.map((word) => {
      const [name = '', ...value] = word.split('=');
      return [name, value.join('=')];
    }),
  );
}

export function optionsText(options: FenceAgent['options']): string {
  return Object.entries(options)
    .map((option) => option.join('='))
    .join(' ');
}
