// Groups the warnings of the status by their causes, so that one fault is one problem however many VMs it touches.
// Each warning belongs to the first cause that explains it. The others are grouped by their code.

import { action, advise } from '../../../model/facts/action.ts';
import { anyVm, type Subject } from '../../../model/facts/subject.ts';
import { kindOf, type WarningCode } from '../../../model/monitoring/warning-kinds.ts';
import { append } from '../../../model/primitives/multimap.ts';
import { namedStorageOf } from '../../../model/storage/backing.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { sentence } from '../../../model/text/sentence.ts';
import { capitalised } from '../../../model/text/state-words.ts';
import { forEachOf, type Work } from '../../../ports/slices.ts';
import type { ProblemReply, WarningReply } from '../../../schema/cluster/cluster.ts';
import { failoverLimit } from '../readiness/readiness.ts';
import { abridged } from '../warnings/vms.ts';
import {
  type Cause,
  type ClusterFacts,
  exposure,
  hasCode,
  maxNamed,
  type ProblemText,
  remedies,
  runsElsewhere,
  stoppedVms,
  vmOf,
} from './cause.ts';
import { deadHostCauses } from './dead-hosts.ts';
import { lostLinkCauses } from './lost-links.ts';
import { splitCauses } from './splits.ts';

/** More warnings of one code than this become one problem. */
const maxAlike = 3;

/** Each of these already says that a host failure is not tolerated, or why. */
const intolerances: readonly WarningCode[] = [
  'ha-disarmed',
  'no-master',
  'cluster-shutdown',
  'host-maintenance',
  'host-shutting-down',
  'site-link-lost',
  'host-down',
  'host-partitioned',
  'store-failed',
  'reserve-broken',
  'vm-inaccessible',
  'vm-degraded',
  'vm-not-redundant',
];

/** A cluster that is too full for a failover has no fault, and so no warning. But its operator should know. */
function lackOfFailover(now: ClusterFacts): ProblemReply[] {
  const { tolerance, hosts, warnings } = now;
  const limit = failoverLimit(tolerance);
  if (limit === null || hosts.length < 2) return [];
  // A VM that migrates has its memory on two hosts for a moment.
  if (now.migrations.length > 0 || warnings.some((one) => hasCode(one, ...intolerances))) return [];
  const account = {
    code: 'no-failover',
    title: 'The failure of one host would leave protected VMs down',
    effects: [sentence(capitalised(limit))],
    fix: advise`${action('POST /v1/cluster/what-if')} lists these VMs, and what each lacks. Add a host or what they lack, or stop VMs.`,
    subjects: [anyVm],
  };
  return [problemOf(now, account, [])];
}

/** Critical problems come first. */
export function* problemsOf(now: ClusterFacts): Work<ProblemReply[]> {
  const causes = [
    ...now.warnings
      .filter((it) => it.code === 'cluster-shutdown')
      .flatMap((it) => causeAt(now, it)),
    ...lostLinkCauses(now),
    ...splitCauses(now),
    ...deadHostCauses(now),
    ...now.warnings
      .filter((it) => it.code !== 'cluster-shutdown')
      .flatMap((it) => causeAt(now, it)),
  ];
  const explained = new Map<Cause, WarningReply[]>();
  const byCode = new Map<string, WarningReply[]>();
  yield* forEachOf(now.warnings, (one) => {
    const cause = causes.find((it) => it.explains(one));
    if (cause === undefined) append(byCode, one.code, one);
    else append(explained, cause, one);
  });
  const problems = [
    ...causes.flatMap((cause) => {
      const warnings = explained.get(cause);
      return warnings === undefined ? [] : problemOf(now, cause.account(warnings), warnings);
    }),
    ...[...byCode].flatMap(([code, alike]) =>
      alike.length > (kindOf(code).plural ? 1 : maxAlike)
        ? problemOf(now, ofAlike(alike), alike)
        : alike.map((one) => problemOf(now, ofWarning(one), [one])),
    ),
    ...lackOfFailover(now),
  ];
  const rank = ({ severity }: ProblemReply) => Number(severity !== 'critical');
  return problems.sort((a, b) => rank(a) - rank(b));
}

/** One problem for each warning, for when their causes cannot be found. */
export function ungrouped(warnings: readonly WarningReply[]): ProblemReply[] {
  return warnings.map((one) => {
    const account = { ...ofWarning(one), of: placeOf(one) };
    return problemOf(null, account, [one]);
  });
}

function problemOf(
  now: ClusterFacts | null,
  account: ProblemText,
  warnings: readonly WarningReply[],
): ProblemReply {
  const { code, of = [], title, since = null, effects = [], risk = null, fix, subjects } = account;
  const isDown = (one: WarningReply): boolean =>
    kindOf(one.code).isCritical === true && !(now && runsElsewhere(now, one));
  return {
    key: [code, ...of].join(':'),
    code,
    severity: account.isCritical === true || warnings.some(isDown) ? 'critical' : 'warning',
    title,
    since,
    forMs: since === null || now === null ? null : Math.max(0, Math.round(now.wallTimeMs - since)),
    effects,
    risk,
    fix: fix.hint,
    actions: fix.actions,
    subjects,
    warnings: abridged(warnings),
  };
}

/** What tells a warning from the others of its code. */
export function placeOf({ subjects = [], device }: WarningReply): string[] {
  return [
    ...subjects.slice(0, 1).map(({ name }) => name),
    ...(device === undefined ? [] : [device]),
  ];
}

function ofWarning(warning: WarningReply): ProblemText {
  const { code, text, parts, effect, fix, actions = [], subjects = [] } = warning;
  const of = kindOf(code).plural ? [] : placeOf(warning);
  const effects = [...(parts?.details.map(sentence) ?? []), ...(effect ? [effect] : [])];
  return { code, of, title: parts?.title ?? text, effects, fix: { hint: fix, actions }, subjects };
}

/** The first warning is the worst, and stands for the others. */
function ofAlike(alike: readonly WarningReply[]): ProblemText {
  const first = ofWarning(alike[0] as WarningReply);
  const subjects = alike.flatMap((one): readonly Subject[] => one.subjects?.slice(0, 1) ?? []);
  const names = [...new Set(subjects.map(({ name }) => name))];
  const state = kindOf(first.code).plural;
  const told =
    state === undefined
      ? {
          effects: [
            ...(first.effects ?? []),
            `There are ${alike.length} warnings of this kind${names.length > 1 ? `, for ${namesText(names, maxNamed)}` : ''}.`,
          ],
        }
      : {
          title: `${alike.length} VMs ${state}: ${namesText(names, maxNamed)}`,
          effects: [sentence(first.title)],
        };
  return { ...first, ...told, of: [], subjects: subjects.slice(0, maxNamed) };
}

/** The warning as a cause of others; none if nothing follows from such a warning. */
function causeAt(now: ClusterFacts, root: WarningReply): Cause[] {
  const follows = consequencesOf(now, root);
  if (follows === null) return [];
  function account(warnings: readonly WarningReply[]): ProblemText {
    const own = ofWarning(root);
    if (root.code === 'cluster-shutdown') return own;
    const exposed = exposure(now, warnings);
    const cutOff = warnings.filter((it) => hasCode(it, 'vm-service-failing')).length;
    return {
      ...own,
      effects: [
        ...(own.effects ?? []),
        ...stoppedVms(now, warnings).effects,
        ...(cutOff > 0 ? [`The service checks of ${cutOff} of these VMs fail.`] : []),
      ],
      risk:
        root.code === 'network-faulty'
          ? `If another host fails and room is short, VMs are restarted on ${own.subjects[0]?.name} all the same, and are cut off there.`
          : exposed && [exposed, ...remedies(now, warnings)].join(' '),
      isCritical: root.code === 'network-faulty' && own.subjects.some(({ kind }) => kind === 'vm'),
    };
  }
  return [{ explains: (one) => one === root || follows(one), account }];
}

function consequencesOf(now: ClusterFacts, root: WarningReply): Cause['explains'] | null {
  const name = root.subjects?.[0]?.name ?? '';
  const ofStorage: WarningCode[] = ['vm-inaccessible', 'vm-waiting', 'vm-paused'];
  switch (root.code) {
    case 'cluster-shutdown':
      return (one) =>
        hasCode(
          one,
          'host-down',
          'host-shutting-down',
          'reserve-broken',
          'vm-degraded',
          ...ofStorage,
        );
    case 'ha-disarmed':
      return (one) =>
        hasCode(one, 'vm-waiting') &&
        now.waits.get(vmOf(now, one)?.id ?? '')?.reason === 'disarmed';
    case 'store-failed':
    case 'device-failed':
    case 'device-full':
      return (one) => {
        if (hasCode(one, 'conversion-waiting')) return one.subjects?.[0]?.name === name;
        if (hasCode(one, 'repair-lacks-space')) return root.code === 'device-full';
        const vm = hasCode(one, 'vm-degraded', ...ofStorage) ? vmOf(now, one) : undefined;
        const isOfDisks = now.waits.get(vm?.id ?? '')?.reason ?? 'storage';
        return vm !== undefined && isOfDisks === 'storage' && now.damagedOn(vm).includes(name);
      };
    case 'votes-lost': {
      const lost = new Set(root.subjects?.map(({ id }) => id));
      return (one) => hasCode(one, ...ofStorage) && lost.has(vmOf(now, one)?.id ?? '');
    }
    case 'storage-unavailable':
    case 'storage-unreachable':
      return (one) =>
        hasCode(one, ...ofStorage) &&
        vmOf(now, one)?.spec.disks.some((disk) => namedStorageOf(disk) === name) === true;
    case 'network-faulty':
    case 'network-down':
      return (one) =>
        hasCode(one, 'vm-service-failing') &&
        root.subjects?.some((it) => it.kind === 'host' && it.name === vmOf(now, one)?.host) ===
          true;
    default:
      return null;
  }
}
