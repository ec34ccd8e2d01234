// `holdfast host token|invite|join|install-service`: bring a further machine into the cluster.

import type { Command } from '@commander-js/extra-typings';
import { configFileIn, defaultHostDir, findHost } from '../../daemon/setup/default-host.ts';
import { systemdRuns } from '../../daemon/setup/service.ts';
import { HoldfastError, isError } from '../../model/errors.ts';
import { readJoinCode } from '../../model/join-code.ts';
import { UsageError } from '../shell/failure.ts';
import { readInput } from '../shell/input.ts';
import { hostName } from '../shell/names.ts';
import type { Session } from '../shell/session.ts';
import { defaultHostName, freeDefaultDir, joiningAddresses } from './defaults.ts';
import { addInvite } from './invite-command.ts';
import { finishNewHost, guestSettings, machineNetwork, newHostOptions } from './new-host.ts';
import { startedText, startHost } from './start-host.ts';

export function addJoining(host: Command, session: Session): void {
  addToken(host, session);
  addInvite(host, session);
  addJoin(host, session);
  addInstallService(host, session);
}

function addToken(host: Command, session: Session): void {
  host
    .command('token')
    .description('Create a token with which one host can join within an hour')
    .note(
      'At a terminal this prints the whole join command, and otherwise only the token. Only a host with the key of the cluster CA (ca.key) can do this; by default the first three hosts have it.',
    )
    .examples('holdfast host token', 'holdfast host token > join.token')
    .action(async () => {
      const token = await (await session.client()).createToken();
      session.print({ token }, () =>
        session.io.outIsTerminal === true
          ? `Run this as root on the new host. It is valid once, for an hour.\n\nholdfast host join --token ${token}\n`
          : `${token}\n`,
      );
    });
}

function addJoin(host: Command, session: Session): void {
  host
    .command('join')
    .description('Join this machine to an existing cluster')
    .option('--token <token>', 'the token itself; other users can see it in the process list')
    .option(
      '--token-file <file>',
      'file with the token, or - for standard input (this, --token or --code is required)',
    )
    .option('--code <code>', 'the join code that `holdfast host invite` shows, instead of a token')
    .option('--from <address>', 'the address that `holdfast host invite` shows with the code')
    .option('--name <name>', "name of this host (default: the machine's short name)", hostName)
    .addOption(newHostOptions.address)
    .addOption(newHostOptions.storageAddress)
    .addOption(newHostOptions.haAddress)
    .addOption(newHostOptions.site)
    .choiceOption(
      '--kind <kind>',
      'a witness host only votes, so that two full hosts have a majority; it has no data and no VMs',
      ['full', 'witness'],
      'full',
    )
    .addOption(newHostOptions.dir)
    .note(
      'The host takes the addresses from which it reaches the cluster, and starts holdfast.service if systemd runs. If the command is interrupted, run it again. A reinstalled machine can take its old name after `holdfast host remove`, while all other hosts are online.',
    )
    .examples(
      'holdfast host join --token-file join.token',
      'holdfast host join --token-file join.token --name witness --kind witness',
      'holdfast host join --from 192.0.2.11 --code CODE',
    )
    .action(async (options) => {
      const { site, kind } = options;
      const token = await tokenOf(options);
      // Imported here, because the certificate library takes long to load.
      const { joinCluster } = await import('../../daemon/cluster-init.ts');
      const { readJoinToken } = await import('../../platform/net/pki.ts');
      const issuer = readJoinToken(token).addresses;
      const name = options.name ?? defaultHostName('--name');
      const dir = options.dir ?? (await freeDefaultDir());
      const addresses = await joiningAddresses(options, issuer, machineNetwork);
      const work = joinCluster({
        dir,
        name,
        kind,
        storageAddress: addresses.storage,
        haAddress: addresses.ha,
        ...(site === undefined ? {} : { site }),
        token,
        settings: await guestSettings(session.io, options),
      });
      const made = await session.during('joining the cluster', work).catch((error: unknown) => {
        throw withJoinHint(error, options.name === undefined);
      });
      const { cluster, hasCaKey } = made;
      await finishNewHost(session, {
        made,
        name,
        addresses,
        options,
        fields: { hasCaKey },
        headline: `Host ${name} joined cluster ${cluster}${hasCaKey ? ', and has a copy of its CA key' : ''}.`,
        next: '',
      });
    });
}

function withJoinHint(error: unknown, isMachineName: boolean): unknown {
  const hinted = ({ code, message }: HoldfastError, hint: string): HoldfastError =>
    new HoldfastError(code, message, { cause: error, hint });
  if (isError(error, 'name-in-use') && isMachineName) {
    return hinted(error, "That is this machine's name. To join under another, add --name NAME.");
  }
  if (isError(error, 'unreachable')) {
    return hinted(error, 'Check that the daemon runs there, and that firewalls allow this port.');
  }
  return error;
}

function addInstallService(host: Command, session: Session): void {
  host
    .command('install-service')
    .description(`Run the host in ${defaultHostDir} as a systemd service`)
    .note(
      'This installs holdfast.service unless systemd has it, enables and starts it, and waits for the daemon. `cluster init` and `host join` do the same unless --dir is given.',
    )
    .examples('holdfast host install-service')
    .action(async () => {
      const config = configFileIn(defaultHostDir);
      if (process.geteuid?.() !== 0) {
        throw new UsageError('Only root can install the service.', 'Run the command with sudo.');
      }
      const found = await findHost();
      if (found.kind !== 'found' || found.configFile !== config) {
        const hint =
          found.kind === 'found'
            ? `Copy the unit holdfast.service, and have it use ${found.configFile}.`
            : 'Run `holdfast cluster init` or `holdfast host join` first.';
        throw new HoldfastError('conflict', `There is no ${config}`, { hint });
      }
      if (!systemdRuns()) {
        const hint = `Have your init system run \`holdfast host run --config ${config}\`.`;
        throw new HoldfastError('conflict', 'systemd does not run here', { hint });
      }
      const started = await startHost(session, config);
      const { installedUnit } = started;
      session.print({ config, installedUnit, started: true }, () => startedText(started));
    });
}

interface TokenOptions {
  readonly token?: string;
  readonly tokenFile?: string;
  readonly code?: string;
  readonly from?: string;
}

async function tokenOf({ token, tokenFile, code, from }: TokenOptions): Promise<string> {
  if (code === undefined && from === undefined) return readToken(token, tokenFile);
  const hint = '`holdfast host invite` on a host of the cluster shows the address and the code.';
  if (code === undefined || from === undefined || (token ?? tokenFile) !== undefined) {
    throw new UsageError('--code and --from go together, and without a token.', hint);
  }
  const exact = readJoinCode(code);
  if (exact === null) throw new UsageError('The join code has a typing error.', hint);
  const { fetchToken } = await import('../../daemon/join/invitation.ts');
  return fetchToken(from, exact);
}

async function readToken(token: string | undefined, file: string | undefined): Promise<string> {
  if ((token === undefined) === (file === undefined)) {
    const hint = 'Run `holdfast host token` on a host of the cluster; it prints the whole command.';
    throw new UsageError('Either --token or --token-file is required.', hint);
  }
  if (token !== undefined) return token.trim();
  return (await readInput('The token file', file as string)).trim();
}
