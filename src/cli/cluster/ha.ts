// `holdfast ha status|disarm|arm|timing|grace|second-path|vote-retreat|preferred-site`.

import { Argument, Command, InvalidArgumentError } from '@commander-js/extra-typings';
import { maxDisarmMs } from '../../model/ha/disarm.ts';
import { defaultGraceMs, maxGraceMs } from '../../model/ha/keeper.ts';
import { formatDuration } from '../../model/quantities.ts';
import { timingProfiles } from '../../model/settings/timing-profile.ts';
import type { HaStatusReply } from '../../schema/cluster/ha.ts';
import { UsageError } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import type { Session } from '../shell/session.ts';
import { pairs } from '../shell/tables.ts';
import { timeText } from '../shell/texts.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { waitingTable } from '../tables/host.ts';
import { printSaved } from '../tables/pending.ts';
import { durationUpTo } from '../values/quantity-arguments.ts';

const fastText = 'VMs restart about 2 s after their host fails, and a stall of 1 s can pause them.';

export function haCommands(session: Session): Command {
  const ha = new Command('ha')
    .description('Suspend, resume and tune automatic restarts and moves')
    .examples('holdfast ha status', 'holdfast ha disarm --for 30min');

  ha.command('status')
    .description('Show whether HA is armed, and which VMs wait for a restart')
    .examples('holdfast ha status')
    .addOption(watchOption())
    .action(({ watch }) => showReply(session, { watch, text: statusText }, 'GET /v1/ha'));

  ha.command('disarm')
    .description('Stop HA from restarting and moving VMs by itself')
    .option('--for <duration>', 'arm HA again after this time', expiry)
    .note('Failovers under way are finished. A guest whose host loses its lease is still paused.')
    .examples('holdfast ha disarm', 'holdfast ha disarm --for 2h')
    .action(async (options) => {
      const change = await session.call('POST /v1/ha/disarm', { body: { forMs: options.for } });
      const until = change.disarmedUntil === null ? '' : ` until ${utcText(change.disarmedUntil)}`;
      const text = `HA is disarmed${until}. It does not restart VMs that fail.`;
      printSaved(session, change, text);
    });

  ha.command('arm')
    .description('Arm HA, and restart the protected VMs that have failed meanwhile')
    .examples('holdfast ha arm')
    .action(async () => {
      const change = await session.call('POST /v1/ha/arm');
      printSaved(session, change, 'HA is armed.');
    });

  ha.command('timing')
    .description("Set the cluster's timing profile")
    .addArgument(new Argument('<profile>', 'the timing profile').choices(timingProfiles))
    .note(`With fast, ${fastText} With default, each host uses its configured timings.`)
    .examples('holdfast ha timing fast', 'holdfast ha timing default')
    .action(async (profile) => {
      const change = await session.call('PUT /v1/ha/timing', { body: { profile } });
      const text = `The timing profile is ${profile}${profile === 'fast' ? `: ${fastText}` : '.'}`;
      printSaved(session, change, text);
    });

  ha.command('grace')
    .description('Set how long HA waits for a silent daemon whose guests are intact')
    .argument('<duration>', `at most ${formatDuration(maxGraceMs)}, or off`, grace)
    .note(`The default is ${formatDuration(defaultGraceMs)}. A dead or cut-off host gets no grace.`)
    .examples('holdfast ha grace 90s', 'holdfast ha grace off')
    .action(async (graceMs) => {
      const change = await session.call('PUT /v1/ha/grace', { body: { graceMs } });
      const text =
        graceMs === 0
          ? 'The grace is off: HA treats a silent daemon like a dead host.'
          : `HA waits up to ${formatDuration(graceMs)} longer for a silent daemon than for a dead host.`;
      printSaved(session, change, text);
    });

  ha.command('second-path')
    .description('Let storage traffic take the HA network when its own path fails')
    .addArgument(new Argument('<state>', 'whether it may').choices(['on', 'off'] as const))
    .note('After off, traffic that is on the HA network stays there until its own path is back.')
    .examples('holdfast ha second-path on', 'holdfast ha second-path off')
    .action(async (state) => {
      const body = { enabled: state === 'on' };
      const change = await session.call('PUT /v1/ha/second-path', { body });
      const effect = body.enabled
        ? 'storage traffic takes the HA network when its own path fails'
        : 'guests pause when the storage network fails';
      printSaved(session, change, `The second path is ${state}: ${effect}.`);
    });
  addVoteRetreat(ha, session);
  addPreferredSite(ha, session);
  return ha;
}

function addVoteRetreat(ha: Command, session: Session): void {
  ha.command('vote-retreat')
    .description('Let votes retreat from hosts that are absent or about to stop')
    .addArgument(new Argument('<state>', 'whether they do').choices(['on', 'off'] as const))
    .note('After off, votes that have retreated return once most of their own hosts are up.')
    .examples('holdfast ha vote-retreat on', 'holdfast ha vote-retreat off')
    .action(async (state) => {
      const body = { enabled: state === 'on' };
      const change = await session.call('PUT /v1/ha/vote-retreat', { body });
      const effect = body.enabled
        ? 'votes move from absent hosts to those that are left'
        : 'votes stay on an absent host until the repair delay is over';
      printSaved(session, change, `The retreat of votes is ${state}: ${effect}.`);
    });
}

function addPreferredSite(ha: Command, session: Session): void {
  ha.command('preferred-site')
    .description('Set the site at which VMs gather when the link between sites is lost')
    .argument('[site]', 'a site with hosts that run VMs')
    .option('--unset', 'prefer no site: each site keeps its VMs')
    .note(
      'A VM moves by a restart, and only if the site can run it. This needs a witness or other hosts at a third site.',
    )
    .examples('holdfast ha preferred-site east', 'holdfast ha preferred-site --unset')
    .action(async (site, { unset = false }) => {
      if (unset === (site !== undefined))
        throw new UsageError(
          'Give either a site or --unset.',
          '`holdfast ha status` shows the preferred site.',
        );
      const body = { site: site ?? null };
      const change = await session.call('PUT /v1/ha/preferred-site', { body });
      const text = unset
        ? 'No site is preferred: when the link between sites is lost, each keeps its VMs.'
        : `The preferred site is ${site}: when the link to it is lost, the VMs restart there.`;
      printSaved(session, change, text);
    });
}

function grace(text: string): number {
  return text === 'off' ? 0 : Math.round(durationUpTo(maxGraceMs)(text));
}

function expiry(text: string): number {
  const durationMs = Math.round(durationUpTo(maxDisarmMs)(text));
  if (durationMs > 0) return durationMs;
  throw new InvalidArgumentError('Expected more than zero. Without --for, there is no expiry.');
}

function utcText(wallTimeMs: number): string {
  return `${timeText(wallTimeMs)} UTC`;
}

function statusText(io: Io, status: HaStatusReply): string {
  const { armed, disarmedSince, disarmedUntil, master, waiting } = status;
  const until = disarmedUntil === null ? '`holdfast ha arm`' : utcText(disarmedUntil);
  const summary = pairs(io, [
    ['HA', armed ? io.style('green', 'armed') : io.style('red', 'disarmed')],
    ['Since', disarmedSince === null ? null : utcText(disarmedSince)],
    ['Until', disarmedSince === null ? null : until],
    ['Timing', status.timingProfile],
    ['Grace', status.graceMs === 0 ? 'off' : formatDuration(status.graceMs)],
    ['Second path', status.secondPath ? 'on' : 'off'],
    ['Vote retreat', status.voteRetreat ? 'on' : 'off'],
    ['Preferred site', status.preferredSite ?? null],
    ['Master', master ?? io.style('red', 'none')],
  ]);
  return summary + waitingTable(io, waiting);
}
