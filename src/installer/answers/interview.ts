// The questions at the console. Each step fills in a part of the draft, and "Back" returns to the step before.

import type { Port } from '../../daemon/network/ports.ts';
import { readJoinCode } from '../../model/join-code.ts';
import { bondModes } from '../../model/network/bond-settings.ts';
import { roundSize } from '../../model/quantities.ts';
import { printable } from '../../model/text/printable.ts';
import { type Drive, erasedText, refusalsOf } from '../drives/drives.ts';
import type { Membership, NetworkPlan, Plan, PlannedNetwork } from '../plan.ts';
import {
  ask,
  askSecret,
  Back,
  type Choice,
  chooseOne,
  chooseSome,
  clearScreen,
  complain,
  confirm,
  inform,
} from './dialogs.ts';
import { missingRoute } from './reach.ts';
import { summaryOf } from './summary.ts';
import * as values from './values.ts';

export interface Machine {
  readonly drives: readonly Drive[];
  readonly ports: readonly Port[];
  readonly hasTpm: boolean;
}

const optionally =
  (rule: values.Rule): values.Rule =>
  (text) =>
    text === '' ? null : rule(text);
const wordsOf = (text: string): string[] => text.split(/[\s,]+/).filter(Boolean);
const eachWord =
  (rule: values.Rule): values.Rule =>
  (text) =>
    wordsOf(text).map(rule).find(Boolean) ?? null;
const vlanProblem: values.Rule = (text) =>
  /^\d+$/.test(text) && +text >= 2 && +text <= 4094 ? null : 'expected a number from 2 to 4094';

/** A row has room for neither a whole WWN nor all contents. WWNs differ at their ends. The summary shows everything. */
function driveChoices(drives: readonly Drive[]): Choice[] {
  const short = (path: string): string => path.replace('/dev/', '');
  const rows = drives.map(({ path, sizeBytes, contents, id, sameAs, serial, model }) => {
    const [twin] = sameAs;
    const name = twin === undefined ? (id ?? serial ?? '-') : `same as ${short(twin)}`;
    return [
      short(path),
      roundSize(sizeBytes),
      `${contents[0] ?? '-'}${contents.length > 1 ? '+' : ''}`,
      name.length > 20 ? `..${name.slice(-18)}` : name,
      model ?? '',
    ].map((cell) => printable(cell));
  });
  const widthOf = (at: number): number => Math.max(...rows.map((row) => row[at]?.length ?? 0));
  return drives.map(({ path }, index) => [
    path,
    (rows[index] ?? []).map((cell, at) => cell.padEnd(widthOf(at))).join('  '),
  ]);
}

async function askBond(title: string, given: PlannedNetwork): Promise<PlannedNetwork['bond']> {
  const texts = {
    'active-backup': given.ports.length > 1 ? 'No: an active-backup bond' : 'No: a single port',
    '802.3ad': 'Yes: a bond with LACP (802.3ad)',
  };
  const names = given.ports.map(({ name }) => name).join(', ');
  const text = `Does the switch have ${names} in a port channel (LAG) with LACP?`;
  const choices = bondModes.map((mode) => [mode, texts[mode]] as const);
  return { mode: await chooseOne(title, text, choices, given.bond?.mode ?? 'active-backup') };
}

function portChoice({ name, mac, link, speedMbps }: Port): Choice {
  const state = link === 'up' ? `link up${speedMbps ? `, ${speedMbps} Mbit/s` : ''}` : 'no link';
  return [name, `${name.padEnd(16)}${(mac ?? '').padEnd(19)}${state}`];
}

/** Null if the user has gone back from the first question. */
export async function interview(machine: Machine): Promise<{ plan: Plan; drives: Drive[] } | null> {
  const draft = new Draft(machine);
  const steps = draft.steps();
  let at = 0;
  while (at >= 0 && at < steps.length) {
    try {
      await steps[at]?.();
      at++;
    } catch (error) {
      if (!(error instanceof Back)) throw error;
      at--;
    }
  }
  clearScreen();
  return at < 0 ? null : { plan: draft.plan(), drives: draft.drives };
}

class Draft {
  drives: Drive[] = [];
  readonly #machine: Machine;
  #passphrase: string | null = null;
  #name = '';
  #network: NetworkPlan = { main: { ports: [], address: '' }, dns: [] };
  #timeServers: string[] = [];
  #password = '';
  #membership: Membership = { by: 'creating', cluster: 'holdfast', invitation: null };

  constructor(machine: Machine) {
    this.#machine = machine;
  }

  steps(): (() => Promise<void>)[] {
    return [
      () => this.#askDrives(),
      ...(this.#machine.hasTpm ? [() => this.#askEncryption()] : []),
      () => this.#askName(),
      () => this.#askPorts(),
      () => this.#askBond(),
      () => this.#askAddress(),
      () => this.#askGateway(),
      () => this.#askDns(),
      () => this.#askMore(),
      () => this.#askPassword(),
      () => this.#askCluster(),
      () => this.#confirm(),
    ];
  }

  plan(): Plan {
    return {
      name: this.#name,
      kind: 'full',
      network: this.#network,
      timeServers: this.#timeServers,
      rootPassword: { text: this.#password, isHash: false },
      sshKeys: [],
      passphrase: this.#passphrase,
      script: null,
      membership: this.#membership,
    };
  }

  async #askDrives(): Promise<void> {
    const offered = this.#machine.drives.filter(({ isMedium }) => !isMedium);
    if (offered.length === 0 || this.#machine.ports.length === 0) {
      await inform('Hardware', 'A host needs a drive and an Ethernet port. One is missing.');
      throw new Back();
    }
    const text =
      'Choose the drive for the system and the VMs, or two drives for a mirror. They will be erased. No other drive is changed. The third column shows what a drive holds.';
    const choices = driveChoices(offered);
    for (;;) {
      const given = this.drives.map(({ path }) => path);
      const paths = await chooseSome('Drives', text, choices, given);
      this.drives = offered.filter(({ path }) => paths.includes(path));
      clearScreen();
      process.stdout.write('Checking the drives ...\n');
      const isCounted = paths.length === 1 || paths.length === 2;
      const refusals = isCounted ? await refusalsOf(this.drives) : ['Mark one drive, or two.'];
      if (refusals.length === 0) return;
      await inform('Drives', refusals.join('\n\n'));
    }
  }

  async #askEncryption(): Promise<void> {
    const text = "Encrypt the VMs' disks and the host's keys? The TPM unlocks them at each boot.";
    const choices = [
      ['no', 'Do not encrypt'],
      ['yes', 'Encrypt'],
    ] as const;
    const choice = await chooseOne('Encryption', text, choices, this.#passphrase ? 'yes' : 'no');
    const prompt =
      'Type a recovery passphrase, and keep it outside the cluster. You need it if the TPM refuses, as after a change of the mainboard.';
    this.#passphrase =
      choice === 'no' ? null : await askSecret('Encryption', prompt, values.passphraseProblem);
  }

  async #askName(): Promise<void> {
    const text = 'The name of this host, such as h1.';
    this.#name = await ask('Name', text, this.#name, values.nameProblem);
  }

  async #choosePorts(title: string, text: string, offered: readonly Port[], given: PlannedNetwork) {
    const marked = given.ports.map(({ name }) => name);
    const names = await chooseSome(title, text, offered.map(portChoice), marked);
    return offered.filter(({ name }) => names.includes(name));
  }

  async #askPorts(): Promise<void> {
    const text =
      'Choose the port for this host and its VMs, or several for a bond that survives the loss of one.';
    for (;;) {
      const { main, storage } = this.#network;
      const ports = await this.#choosePorts('Ports', text, this.#machine.ports, main);
      const isTaken = storage?.ports.some((own) => ports.some(({ name }) => name === own.name));
      this.#change({ main: { ...main, ports }, storage: isTaken ? undefined : storage });
      if (ports.length > 0) return;
      await complain('Ports', 'mark at least one port');
    }
  }

  async #askBond(): Promise<void> {
    const { main } = this.#network;
    this.#change({ main: { ...main, bond: await askBond('Ports', main) } });
  }

  #change(change: Partial<NetworkPlan>): void {
    this.#network = { ...this.#network, ...change };
  }

  /** What would be wrong with the network after this change. */
  #problemOf(change: Partial<NetworkPlan>): string | null {
    return values.networkProblems({ ...this.#network, ...change })[0]?.text ?? null;
  }

  async #askAddress(): Promise<void> {
    const { main } = this.#network;
    const text = 'The fixed address of this host, with its prefix length, such as 192.0.2.11/24.';
    const rule: values.Rule = (address) =>
      values.addressProblem(address) ??
      this.#problemOf({ main: { ...main, address }, gateway: undefined, storage: undefined });
    this.#change({ main: { ...main, address: await ask('Address', text, main.address, rule) } });
    if (this.#problemOf({ gateway: undefined }) !== null) this.#change({ storage: undefined });
  }

  async #askGateway(): Promise<void> {
    const text = 'The default gateway. Leave it empty if there is none.';
    const rule = optionally((gateway) => values.ipProblem(gateway) ?? this.#problemOf({ gateway }));
    const gateway = await ask('Gateway', text, this.#network.gateway ?? '', rule);
    this.#change({ gateway: gateway || undefined });
  }

  async #askDns(): Promise<void> {
    const text = 'The addresses of the name servers. Leave it empty if there are none.';
    const given = this.#network.dns.join(' ');
    this.#change({ dns: wordsOf(await ask('DNS', text, given, eachWord(values.ipProblem))) });
  }

  async #askMore(): Promise<void> {
    const askers = {
      vlan: () => this.#askVlan(),
      storage: () => this.#askStorage(),
      time: () => this.#askTimeServers(),
    };
    for (;;) {
      const { main, storage } = this.#network;
      const choices = [
        ['done', 'Continue'],
        ['vlan', `VLAN of the address: ${main.vlan ?? 'untagged'}`],
        ['storage', `Second network, for storage: ${storage?.address ?? 'none'}`],
        ['time', `Time servers: ${this.#timeServers.join(' ') || "Debian's pool"}`.slice(0, 60)],
      ] as const;
      const choice = await chooseOne(
        'Options',
        'Change any of these, or continue.',
        choices,
        'done',
      );
      if (choice === 'done') return;
      await askers[choice]().catch((error: unknown) => {
        if (!(error instanceof Back)) throw error;
      });
    }
  }

  async #askVlan(): Promise<void> {
    const { main } = this.#network;
    const text = "The VLAN tag of the host's address. Leave it empty for untagged frames.";
    const tagged = (tag: string) => ({ main: { ...main, vlan: tag === '' ? undefined : +tag } });
    const rule = optionally((tag) => vlanProblem(tag) ?? this.#problemOf(tagged(tag)));
    this.#change(tagged(await ask('VLAN', text, `${main.vlan ?? ''}`, rule)));
  }

  async #askStorage(): Promise<void> {
    const title = 'Storage network';
    const { main, storage: given = { ports: [], address: '' } } = this.#network;
    const text = 'The address on the storage network, with its prefix length. Empty: none.';
    const address = await ask(title, text, given.address, optionally(values.addressProblem));
    if (address === '') return this.#change({ storage: undefined });
    const free = this.#machine.ports.filter(({ name }) => !main.ports.some((p) => p.name === name));
    const which = 'Choose its ports, or none for a VLAN on the main ports.';
    const ports = free.length === 0 ? [] : await this.#choosePorts(title, which, free, given);
    const bond = ports.length === 0 ? undefined : await askBond(title, { ...given, ports });
    const tag = await (ports.length === 0
      ? ask(title, 'Its VLAN tag.', `${given.vlan ?? ''}`, vlanProblem)
      : ask(
          title,
          'Its VLAN tag. Empty: untagged.',
          `${given.vlan ?? ''}`,
          optionally(vlanProblem),
        ));
    const storage = { address, ports, bond, vlan: tag === '' ? undefined : +tag };
    const problem = this.#problemOf({ storage });
    return problem === null ? this.#change({ storage }) : complain(title, problem);
  }

  async #askTimeServers(): Promise<void> {
    const text = "The NTP servers. Leave it empty for Debian's pool on the internet.";
    const given = this.#timeServers.join(' ');
    this.#timeServers = wordsOf(await ask('Time', text, given, eachWord(values.serverProblem)));
  }

  async #askPassword(): Promise<void> {
    const text = 'The password of root, for the console and for SSH.';
    this.#password = await askSecret('Password', text, values.passwordProblem);
  }

  async #askCluster(): Promise<void> {
    const given = this.#membership;
    const choices = [
      ['creating', 'Create a new cluster'],
      ['code', 'Join a cluster with a join code'],
      ['token', 'Join a cluster with a token, which you can paste'],
    ] as const;
    const by = await chooseOne('Cluster', 'What does this host do first?', choices, given.by);
    if (by === 'creating') {
      const name = given.by === by ? given.cluster : 'holdfast';
      const cluster = await ask('Cluster', 'The name of the cluster.', name, values.nameProblem);
      this.#membership = { by, cluster, invitation: null };
    } else if (by === 'code') {
      const text =
        'Run `holdfast host invite` on a host of the cluster, and leave it running. Type the address that it shows.';
      const old = given.by === by ? given : { address: '', code: '' };
      const rule: values.Rule = (ip) => {
        const why = missingRoute(this.#network, ip);
        return values.ipProblem(ip) ?? (why && `this host ${why}`);
      };
      const address = await ask('Cluster', text, old.address, rule);
      const code = await ask('Cluster', 'The join code.', old.code, values.codeProblem);
      this.#membership = { by, address, code: readJoinCode(code) as string };
    } else {
      const text = 'Paste the token from `holdfast host token`. It must be used within an hour.';
      this.#membership = { by, token: await ask('Cluster', text, '', values.tokenProblem) };
    }
  }

  #confirm(): Promise<void> {
    const rows = summaryOf(this.plan(), this.drives.map(erasedText), ({ name }) => name);
    const lines = rows.map(([label, value]) => `${label.padEnd(9)}${value}`);
    const text = `${lines.join('\n')}\n\nAll data on the drives above will be lost.`;
    return confirm('Ready to install', text, 'Erase and install');
  }
}
