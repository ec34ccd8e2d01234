// `holdfast support-bundle`: collects one host's logs and state into an archive, without secrets.

import { rmSync, writeFileSync } from 'node:fs';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { ApiClient, createClient } from '../../api/client/client.ts';
import { readConfig } from '../../daemon/config.ts';
import { assembleBundle, type Manifest, type Source } from '../../daemon/support/bundle.ts';
import {
  configSource,
  hostSources,
  logSource,
  machineSources,
} from '../../daemon/support/host-sources.ts';
import { searchHost } from '../setup/doctor-subject.ts';
import { findContext } from '../shell/context.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';

/** Not the metadata of VMs, in which other services may keep anything. */
const questions: Record<string, (client: ApiClient) => Promise<unknown>> = {
  status: (client) => client.call('GET /v1/cluster'),
  upgrade: (client) => client.call('GET /v1/cluster/upgrade'),
  ha: (client) => client.call('GET /v1/ha'),
  vms: (client) => client.call('GET /v1/vms'),
  objects: (client) => client.call('GET /v1/objects'),
  migrations: (client) => client.call('GET /v1/migrations'),
  recoveries: (client) => client.call('GET /v1/recoveries'),
  webhooks: (client) => client.call('GET /v1/webhooks'),
  events: (client) => client.call('GET /v1/history', { query: { order: 'desc', limit: 1000 } }),
};

export function supportBundleCommand(session: Session) {
  return new Command('support-bundle')
    .description("Collect this host's logs and state into an archive, without secrets")
    .argument('[file]', 'the archive to create (default: holdfast-support-HOST-TIME.tar.gz)')
    .option('--dir <dir>', "the host's directory (default: /var/lib/holdfast)")
    .option('--config <file>', "the host's configuration file, instead of --dir")
    .conflicts('dir')
    .option('--log <file>', "the daemon's output, if it was redirected to a file")
    .note(
      'This also works while the daemon is down. Keys, tokens, password hashes, cloud-init data, webhook URLs, guest consoles and disk contents are left out. Names and addresses of hosts and VMs are included.',
    )
    .examples('holdfast support-bundle', 'holdfast support-bundle h1.tar.gz')
    .action(async (file, options) => {
      const { host, sources } = await findSources(session, options);
      const now = new Date();
      const stamp = now.toISOString().replace(/[-:]|\.\d+/g, '');
      const path = resolve(file ?? `holdfast-support-${host}-${stamp}.tar.gz`);
      const { archive, manifest } = await session.during(
        'collecting',
        assembleBundle(sources, now),
      );
      writeNew(path, archive);
      session.print({ file: path, ...manifest }, () => resultText(path, manifest));
    });
}

async function findSources(
  session: Session,
  options: { readonly dir?: string; readonly config?: string; readonly log?: string },
): Promise<{ readonly host: string; readonly sources: Source[] }> {
  const isNamed = (options.dir ?? options.config) !== undefined;
  const context = { ...session.options, ignoreLogin: true };
  const sockets = isNamed ? [] : (await findContext(context, session.io.env)).sockets;
  const found = await searchHost(options, sockets);
  if (found.kind === 'hidden')
    throw new UsageError('Run the command as root, for example with sudo.');
  if (found.kind !== 'found' && isNamed)
    throw new UsageError(`There is no host in ${options.dir}.`);
  const sources = machineSources();
  if (options.log !== undefined) sources.push(logSource('output.log', options.log));
  const config =
    found.kind === 'found' ? await readConfig(found.configFile).catch(() => null) : null;
  if (found.kind === 'found') sources.push(configSource(found.configFile));
  if (config !== null) sources.push(...hostSources(config));
  else {
    const reason = 'no valid configuration of a host was found; `holdfast doctor` says why';
    sources.push({ name: 'host/', read: () => Promise.reject(new Error(reason)) });
  }
  const asked = config === null ? sockets : [config.api.socket];
  if (asked.length > 0) {
    const client = createClient(asked);
    for (const [name, ask] of Object.entries(questions))
      sources.push({ name: `cluster/${name}.json`, read: () => ask(client) });
  }
  return { host: config?.name ?? hostname(), sources };
}

/** Never replaces a file, and leaves none if it fails. Synchronous, because reads from a device that hangs may have
 * taken all threads of the pool. */
function writeNew(path: string, content: Buffer): void {
  try {
    writeFileSync(path, content, { flag: 'wx', mode: 0o600 });
  } catch (error) {
    const { code, syscall } = error as NodeJS.ErrnoException;
    if (code === 'EEXIST') throw new UsageError(`${path} already exists.`);
    if (syscall !== 'open') rmSync(path, { force: true });
    throw error;
  }
}

function resultText(path: string, { files, missing }: Manifest): string {
  const gaps = [...Map.groupBy(missing, ({ reason }) => reason)].map(([reason, some]) => {
    const names = some.map(({ name }) => name);
    return `Not included: ${names.join(', ')}\n  ${reason.trim().replaceAll('\n', ' ')}\n`;
  });
  return `${gaps.join('')}Wrote ${files.length} files to ${path}. Review them before you share the archive.\n`;
}
