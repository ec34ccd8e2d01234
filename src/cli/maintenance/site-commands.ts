// `holdfast site ...`: list the sites, put hosts into them, and empty a whole site for maintenance.

import { Command } from '@commander-js/extra-typings';
import { restartText, stuckText } from '../../model/ha/evacuation.ts';
import type { SiteMaintenanceReply, SiteReply } from '../../schema/cluster/sites.ts';
import { plainName } from '../shell/arguments.ts';
import { sizeCell } from '../shell/cells.ts';
import { AlreadyReported } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { tableOf } from '../shell/tables.ts';
import { counted } from '../shell/texts.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { warnOf } from '../tables/pending.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';
import {
  awayLines,
  maxWaitMs,
  pollMs,
  remainingTable,
  remainingText,
  unconfirmedText,
  untilSettled,
  waitLimitMs,
} from './drain-progress.ts';

const forceHelp =
  'also empty the preferred site, or leave required placement rules that cannot hold';

export function siteCommands(session: Session): Command {
  const group = new Command('site')
    .description('Group hosts that can fail together, such as a room or a rack')
    .examples('holdfast site list', 'holdfast site set east h1 h2');

  group
    .command('list')
    .description('List the sites with their hosts')
    .examples('holdfast site list')
    .addOption(watchOption())
    .action(({ watch }) => showReply(session, { watch, text: siteTable }, 'GET /v1/sites', {}));

  group
    .command('set')
    .description('Put hosts into a site')
    .argument('<site>', 'name of the site, which may be new', plainName)
    .argument('<hosts...>', 'names of the hosts')
    .option('--force', forceHelp)
    .note(
      "This replaces `site` in a host's configuration file, and needs no restart. Replicas and votes then spread over the sites, and VMs follow their placement rules.",
    )
    .examples('holdfast site set east h1 h2')
    .action((site, hosts, { force = false }) => assign(session, hosts, site, force));

  group
    .command('unset')
    .description('Take hosts out of their site')
    .argument('<hosts...>', 'names of the hosts')
    .option('--force', forceHelp)
    .examples('holdfast site unset h1')
    .action((hosts, { force = false }) => assign(session, hosts, null, force));

  addMaintenance(group, session);
  return group;
}

async function assign(
  session: Session,
  names: readonly string[],
  site: string | null,
  force: boolean,
): Promise<void> {
  const hosts = [...new Set(names)];
  const [host = '', ...otherHosts] = hosts;
  const body = { site, otherHosts, force };
  const reply = await session.call('PUT /v1/hosts/:host/site', { host, body });
  const where = site === null ? 'no site' : `site ${site}`;
  session.print(
    hosts.map((one) => (one === host ? reply : { host: one, site })),
    () => `${hosts.join(', ')} ${hosts.length === 1 ? 'is' : 'are'} in ${where}.\n`,
  );
  warnOf(session, reply);
}

function siteTable(io: Io, sites: readonly SiteReply[]): string {
  if (sites.length === 0) return 'No host has a site. To name one: holdfast site set SITE HOST\n';
  return tableOf(io, sites, (site) => ({
    SITE: site.name,
    STATE: stateText(io, site),
    HOSTS: site.hosts.join(', '),
    VMS: site.vms,
    MEMORY: sizeCell(site.memoryBytes || null),
  }));
}

function stateText(io: Io, { hosts, absentHosts, maintenance }: SiteReply): string {
  const absent =
    absentHosts.length === hosts.length ? 'unreachable' : `without ${absentHosts.join(', ')}`;
  if (maintenance) return absentHosts.length === 0 ? 'maintenance' : `maintenance, ${absent}`;
  return absentHosts.length === 0 ? 'up' : io.style('red', absent);
}

function addMaintenance(group: Command, session: Session): void {
  const maintenance = group
    .command('maintenance')
    .description('Empty all hosts of a site for maintenance, and bring their VMs back')
    .examples('holdfast site maintenance on east');
  const forSite = (verb: string) =>
    maintenance.command(verb).argument('<site>', 'name of the site', plainName);

  forSite('on')
    .description('Migrate all VMs of a site to other sites, and keep VMs away from it')
    .option('--force', 'begin even if objects or running VMs depend on the site')
    .option('--allow-restart', 'restart its VMs with PCI or USB devices, which cannot migrate')
    .option('--no-wait', 'return at once, and empty the site in the background')
    .option('--timeout <duration>', 'stop waiting after this long', durationUpTo(maxWaitMs))
    .note(
      'The command waits until the site is empty. If VMs cannot move or the time is up, it names what is left and exits with status 1. The site stays in maintenance even then, and after Ctrl-C and reboots.',
    )
    .examples('holdfast site maintenance on east')
    .action(async (site, { force = false, allowRestart, wait, timeout }) => {
      const limitMs = waitLimitMs(wait, timeout);
      const body = { on: true, force, ...(allowRestart && { allowRestart }) };
      const begun = await session.call('PUT /v1/sites/:site/maintenance', { site, body });
      const status = wait ? await untilEmpty(session, begun, limitMs) : begun;
      session.print(status, () => statusText(session.io, status));
      if (wait && !(status.on && remaining(status).length === 0)) throw new AlreadyReported();
    });

  forSite('off')
    .description('End the maintenance of a site; its VMs return in the background')
    .note('A host that was in maintenance before its site stays in it.')
    .examples('holdfast site maintenance off east')
    .action(async (site) => {
      const body = { on: false };
      const status = await session.call('PUT /v1/sites/:site/maintenance', { site, body });
      session.print(status, () => statusText(session.io, status, 'is out of maintenance now'));
    });

  forSite('status')
    .description('Show what has yet to leave a site, and which VMs will return')
    .examples('holdfast site maintenance status east')
    .addOption(watchOption())
    .action((site, { watch }) =>
      showReply(session, { watch, text: statusText }, 'GET /v1/sites/:site/maintenance', { site }),
    );
}

const remaining = ({ hosts }: SiteMaintenanceReply) => hosts.flatMap(({ vms }) => vms);

/** Waits until the site is empty, or nothing more will happen without the user. */
function untilEmpty(session: Session, begun: SiteMaintenanceReply, limitMs: number) {
  const { site } = begun;
  function progressOf(status: SiteMaintenanceReply) {
    const vms = remaining(status);
    if (!status.on || vms.every(({ state }) => state === 'blocked')) return null;
    return { text: `emptying site ${site}: ${remainingText(session, vms)}`, pauseMs: 2 * pollMs };
  }
  const ask = () => session.call('GET /v1/sites/:site/maintenance', { site });
  return untilSettled(session, begun, limitMs, progressOf, ask);
}

function statusText(
  io: Io,
  status: SiteMaintenanceReply,
  offText = 'is not in maintenance',
): string {
  const { site, on, hosts } = status;
  const vms = on ? remaining(status) : [];
  const left =
    vms.length === 0 ? ' and runs no VMs' : `, but still runs ${counted(vms.length, 'VM')}`;
  const isWhole = hosts.every((it) => it.on);
  const state = isWhole ? `is in maintenance${left}` : 'is only partly in maintenance';
  const lines = [`Site ${site} ${on ? state : offText}.`];
  lines.push(...(status.stuck ?? []).map((vm) => stuckText(`site ${site}`, vm)));
  for (const { host, on: isOn, confirmed, restarts = [] } of hosts) {
    if (on && !isOn) lines.push(`${host} is not in maintenance, and takes VMs.`);
    if (!on && isOn) lines.push(`${host} is in a maintenance of its own.`);
    if (!confirmed) lines.push(unconfirmedText(host));
    if (on) lines.push(...restarts.map((vm) => restartText(host, vm)));
  }
  const away = hosts.flatMap((it) => (it.on === on ? it.away : [])).sort();
  lines.push(...awayLines(on, away));
  const summary = `${lines.join('\n')}\n`;
  if (vms.length === 0) return summary;
  const advice = `\nRemove the cause or stop the VM, then run \`holdfast site maintenance on ${site}\` again.\n`;
  const isBlocked = vms.some((vm) => vm.state === 'blocked');
  return `${summary}\n${remainingTable(io, vms)}${isBlocked ? advice : ''}`;
}
