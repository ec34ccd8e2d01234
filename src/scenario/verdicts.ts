// Compares observations with a check's expectation, and words the result. The simulator and the lab share these texts.

import type {
  Check,
  CheckResult,
  CounterName,
  RecoveryResult,
  ScenarioResult,
  Step,
  VmStateName,
} from './scenario.ts';

export type CheckOf<Kind extends Check['kind']> = Extract<Check, { readonly kind: Kind }>;
type Verdict = { readonly ok: boolean; readonly saw: string };

/** What was seen of one VM. */
export interface Seen {
  readonly state: VmStateName;
  /** The host on which the VM runs or is paused, or what it waits for. */
  readonly detail: string;
}

/** What can be seen of the cluster at one moment. */
export interface Sight {
  stateOf(vm: string): Seen;
  /** The time since a write of the VM's guest on this host was acknowledged; null if none was. */
  sinceWriteMs(vm: string, host: string): number | null;
  /** The hosts that are no witnesses, whether they are up or not. */
  fullHosts(): readonly string[];
  masters(): readonly string[];
  protectionSaid(vm: string): readonly ProtectionSaid[];
}

export type MomentCheck = Extract<Check, { readonly atMs: number }>;

export function checkNow(check: MomentCheck, sight: Sight): CheckResult {
  return { check: check.text, ...momentVerdict(check, sight) };
}

function momentVerdict(check: MomentCheck, sight: Sight): Verdict {
  if (check.kind === 'masters') return mastersVerdict(check, sight.masters());
  if (check.kind === 'protected') return protectedVerdict(check, (vm) => sight.protectionSaid(vm));
  if (check.kind === 'state') {
    return statesVerdict(
      check,
      check.vms.map((vm) => seenFor(check, vm, sight)),
    );
  }
  const seen = check.vms.map((vm) => sight.stateOf(vm));
  return check.kind === 'vmsPerHost'
    ? spreadVerdict(check, seen, sight.fullHosts())
    : placementVerdict(check, seen);
}

/** A guest is `writing` if one of its writes was acknowledged within this time. */
export const writingWithinMs = 5000;

/** Only a check for the error state tells it from `off`, and only one for `writing` tells that from `running`. */
export function seenFor(
  check: CheckOf<'state' | 'never'>,
  vm: string,
  sight: Sight,
  seen: Seen = sight.stateOf(vm),
): Seen {
  if (check.state === 'writing' && seen.state === 'running') {
    const sinceMs = sight.sinceWriteMs(vm, seen.detail);
    return sinceMs !== null && sinceMs <= writingWithinMs ? { ...seen, state: 'writing' } : seen;
  }
  if (check.state !== 'error' || seen.state !== 'off') return seen;
  const hasError = sight.protectionSaid(vm).some(({ error }) => error !== undefined);
  return hasError ? { state: 'error', detail: '' } : seen;
}

/** What a whole run has shown. */
interface Findings {
  readonly record: Pick<ScenarioResult, 'counters' | 'recoveries'>;
  readonly moments: ReadonlyMap<Check, CheckResult>;
  readonly replies: ReadonlyMap<Step, Reply | null>;
  readonly restartTolerance: number;
  /** The first sighting that contradicts the check. */
  contradiction(check: CheckOf<'never'>): string | null;
}

export function checkAtEnd(checks: readonly Check[], findings: Findings): CheckResult[] {
  return checks.map((check) => ({ check: check.text, ...finalVerdict(check, findings) }));
}

function finalVerdict(check: Check, findings: Findings): Verdict {
  switch (check.kind) {
    case 'refused':
      return refusedVerdict(check, findings.replies);
    case 'restartedWithin':
      return restartVerdict(check, findings.record.recoveries, findings.restartTolerance);
    case 'counter':
      return counterVerdict(check, findings.record.counters);
    case 'never': {
      const saw = findings.contradiction(check);
      return { ok: saw === null, saw: saw ?? 'never' };
    }
    default:
      return findings.moments.get(check) ?? { ok: false, saw: 'the run ended before the check' };
  }
}

/** A pending scenario must have a check that fails, and any other must have none. */
export function judged(results: readonly CheckResult[], pending: string | null) {
  return {
    checks: results.map((one) => (one.ok || pending === null ? one : { ...one, pending })),
    isAsExpected: results.every((one) => one.ok) === (pending === null),
  };
}

/** `seen` has an entry for each of the check's VMs. */
function statesVerdict(check: CheckOf<'state'>, seen: readonly Seen[]): Verdict {
  const fits = ({ state, detail }: Seen) =>
    state === check.state &&
    (check.on === null || check.on.includes(detail)) &&
    (check.for === null || detail === check.for);
  return { ok: seen.every(fits), saw: summary(seen) };
}

/** `seen` has an entry for each of the check's VMs. */
function placementVerdict(check: CheckOf<'apart' | 'together'>, seen: readonly Seen[]): Verdict {
  const hosts = new Set(seen.map(({ detail }) => detail)).size;
  const areRunning = seen.every(({ state }) => state === 'running');
  const wanted = check.kind === 'apart' ? seen.length : 1;
  return { ok: areRunning && hosts === wanted, saw: summary(seen) };
}

function spreadVerdict(
  check: CheckOf<'vmsPerHost'>,
  seen: readonly Seen[],
  fullHosts: readonly string[],
): Verdict {
  const counts = (check.on ?? fullHosts).map((host) => ({
    host,
    count: seen.filter(({ state, detail }) => state === 'running' && detail === host).length,
  }));
  return {
    ok: counts.every(({ count }) => isWithin(check, count)),
    saw: counts.map(({ host, count }) => `${count} on ${host}`).join(', '),
  };
}

function isWithin({ min, max }: CheckOf<'counter' | 'vmsPerHost'>, value: number): boolean {
  return value >= (min ?? 0) && value <= (max ?? Number.POSITIVE_INFINITY);
}

/** How Holdfast answered the request of a step. */
export interface Reply {
  readonly isError: boolean;
  readonly text: string;
}

/** Waits for the reply and writes it to the trace. `call` resolves with what `who` sees. Never rejects. */
export async function replyTo(
  who: string,
  call: () => Promise<string>,
  trace: (text: string) => void,
): Promise<Reply> {
  try {
    const text = await call();
    trace(`${who} sees: ${text}`);
    return { isError: false, text };
  } catch (error) {
    const text = error instanceof Error ? error.message : String(error);
    trace(`${who} gets an error: ${text}`);
    return { isError: true, text };
  }
}

/** `replies` has each step that is done, with null unless a host has answered it. */
function refusedVerdict(
  check: CheckOf<'refused'>,
  replies: ReadonlyMap<Step, Reply | null>,
): Verdict {
  const meant = [...replies].flatMap(([{ kind, atMs }, reply]) =>
    kind === check.step && atMs === check.stepAtMs ? [reply] : [],
  );
  const fits = (reply: Reply | null) =>
    reply?.isError === true && reply.text.includes(check.reason ?? '');
  const texts = meant.map((reply) =>
    reply === null ? 'no reply' : `${reply.isError ? 'refused' : 'accepted'}: ${reply.text}`,
  );
  return { ok: meant.length > 0 && meant.every(fits), saw: few(texts) };
}

/** `all`: the hosts that are masters. */
function mastersVerdict(check: CheckOf<'masters'>, all: readonly string[]): Verdict {
  const perGroup = check.groups.map((group) => all.filter((host) => group.includes(host)));
  const saw = all.length === 0 ? 'no master' : `masters ${all.join(', ')}`;
  return { ok: perGroup.every((masters) => masters.length === 1), saw };
}

/** What a host that reaches the VM says of its protection. */
export interface ProtectionSaid {
  readonly host: string;
  readonly status: string;
  readonly error?: string | undefined;
}

function protectedVerdict(
  check: CheckOf<'protected'>,
  said: (vm: string) => readonly ProtectionSaid[],
): Verdict {
  const wrong = check.vms.flatMap((vm) => {
    const all = said(vm);
    if (all.length === 0) return [`no host can reach ${vm}`];
    return all.flatMap(({ host, status }) =>
      status === 'protected' ? [] : [`${host} says ${vm} is ${status}`],
    );
  });
  return { ok: wrong.length === 0, saw: wrong.length === 0 ? 'all' : few(wrong) };
}

/** `tolerance`: the check fails only if a restart takes this many times the bound. */
function restartVerdict(
  check: CheckOf<'restartedWithin'>,
  all: readonly RecoveryResult[],
  tolerance: number,
): Verdict {
  const wrong: string[] = [];
  const took: number[] = [];
  for (const vm of check.vms) {
    const recoveries = all.filter((one) => one.vm === vm);
    if (recoveries.length === 0) wrong.push(`${vm} was not restarted`);
    for (const { failedAtMs, startedAtMs } of recoveries) {
      const ms = (startedAtMs ?? Number.POSITIVE_INFINITY) - failedAtMs;
      took.push(ms);
      if (ms > check.withinMs * tolerance) wrong.push(`${vm} after ${(ms / 1000).toFixed(3)}s`);
    }
  }
  if (wrong.length > 0) return { ok: false, saw: few(wrong) };
  const most = Math.max(0, ...took);
  const over =
    most > check.withinMs ? `, over the limit but within the tolerance of ${tolerance} times` : '';
  return { ok: true, saw: `at most ${(most / 1000).toFixed(3)}s${over}` };
}

function counterVerdict(
  check: CheckOf<'counter'>,
  counters: Readonly<Record<CounterName, number>>,
): Verdict {
  const value = counters[check.counter as CounterName] ?? 0;
  return { ok: isWithin(check, value), saw: String(value) };
}

function summary(seen: readonly Seen[]): string {
  const groups = new Map<VmStateName, { count: number; details: Set<string> }>();
  for (const { state, detail } of seen) {
    const group = groups.get(state) ?? { count: 0, details: new Set() };
    groups.set(state, group);
    group.count += 1;
    if (detail !== '') group.details.add(detail);
  }
  return [...groups]
    .map(([state, { count, details }]) => {
      const names = [...details].sort().join(', ');
      const link = state === 'waiting' ? 'for' : 'on';
      return `${count} ${state}${names === '' ? '' : ` ${link} ${names}`}`;
    })
    .join('; ');
}

function few(texts: readonly string[]): string {
  const shown = texts.slice(0, 3).join('; ');
  return texts.length > 3 ? `${shown}; and ${texts.length - 3} more` : shown;
}
