// Parses the checks of a scenario. Each form is one table row, with its keys and how they become a check.

import type { Place } from '../yaml/place.ts';
import { checkText } from './check-text.ts';
import {
  distinctList,
  duration,
  type Field,
  form,
  integer,
  line,
  oneForm,
  oneOf,
  oneOrList,
  orNull,
  required,
} from './fields.ts';
import type { HostNames, VmNames } from './names.ts';
import { type Check, type CheckKind, counterNames, type Step } from './scenario.ts';
import { requestKinds } from './steps/steps.ts';
import { timeText } from './values.ts';

const states = ['running', 'off', 'waiting', 'paused', 'error'] as const;
const reason = oneOf('storage', 'capacity', 'lock', 'dependency', 'retry', 'disarmed');

function withText(check: CheckKind, pattern = ''): Check {
  return { ...check, text: checkText(check, pattern) };
}

const bounds = { min: orNull(integer(0)), max: orNull(integer(0)) };

function bounded(
  check: Extract<CheckKind, { min: unknown }>,
  place: Place,
  pattern = '',
): Check | undefined {
  const { kind, min, max } = check;
  if (min === null && max === null) {
    return place.report(`${kind === 'counter' ? 'a counter' : kind} needs min or max`);
  }
  if (min !== null && max !== null && min > max) {
    return place.child('max').report('must not be less than min');
  }
  return withText(check, pattern);
}

/** `time` reads the time of a check. A step that could not be read is undefined. */
export function checkField(
  time: Field<number>,
  { fullHost, groups }: HostNames,
  { pattern }: VmNames,
  steps: readonly (Step | undefined)[],
): Field<Check> {
  const at = required(time);
  const vm = required(pattern);
  const on = orNull(distinctList(fullHost, 1));
  const ofHosts = (kind: 'apart' | 'together') =>
    form(oneOrList(pattern), { at }, (all, { at: atMs }, place) => {
      const vms = [...new Set(all.flatMap((one) => one.vms))];
      // No VM at all matches only if the VMs could not be read, which has been reported.
      if (vms.length === 1) return place.child(kind).report('needs at least two VMs');
      return withText({ kind, atMs, patterns: all.map((one) => one.pattern), vms });
    });

  return oneForm<Check>('a check', {
    state: form(
      oneOf(...states, 'writing'),
      { at, vm, on, for: orNull(reason) },
      (state, read, place) => {
        const { at: atMs, vm, on, for: reason } = read;
        if (on !== null && state !== 'running' && state !== 'writing' && state !== 'paused') {
          return place.child('on').report(`a VM that is ${state} is on no host`);
        }
        if (reason !== null && state !== 'waiting') {
          return place.child('for').report(`only a VM in the state waiting can wait for ${reason}`);
        }
        return withText({ kind: 'state', atMs, vms: vm.vms, state, on, for: reason }, vm.pattern);
      },
    ),
    never: form(oneOf(...states), { from: at, to: at, vm }, (state, read, place) => {
      const { from: fromMs, to: toMs, vm } = read;
      if (fromMs >= toMs) return place.child('to').report('must be later than `from`');
      return withText({ kind: 'never', fromMs, toMs, vms: vm.vms, state }, vm.pattern);
    }),
    masters: form(groups, { at }, (groups, { at: atMs }) =>
      withText({ kind: 'masters', atMs, groups }),
    ),
    protected: form(pattern, { at }, ({ pattern, vms }, { at: atMs }) =>
      withText({ kind: 'protected', atMs, vms }, pattern),
    ),
    apart: ofHosts('apart'),
    together: ofHosts('together'),
    refused: form(
      oneOf(...requestKinds),
      { at, reason: orNull(line) },
      (step, { at: stepAtMs, reason }, place) => {
        // A step that could not be read may be the one that is meant.
        if (
          steps.some((one) => one === undefined || (one.kind === step && one.atMs === stepAtMs))
        ) {
          return withText({ kind: 'refused', stepAtMs, step, reason });
        }
        return place.child('at').report(`there is no ${step} step at ${timeText(stepAtMs)}`);
      },
    ),
    restartedWithin: form(duration(1), { vm }, (withinMs, { vm }) =>
      withText({ kind: 'restartedWithin', vms: vm.vms, withinMs }, vm.pattern),
    ),
    counter: form(oneOf(...counterNames), bounds, (counter, { min, max }, place) =>
      bounded({ kind: 'counter', counter, min, max }, place),
    ),
    vmsPerHost: form(
      pattern,
      { at, on, ...bounds },
      ({ pattern, vms }, { at, on, min, max }, place) =>
        bounded({ kind: 'vmsPerHost', atMs: at, vms, on, min, max }, place, pattern),
    ),
  });
}
