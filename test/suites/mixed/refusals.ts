// The errors that users must expect. Any other error of an operation is a finding.

import type { ApiError } from '../../../src/api/client/client.ts';
import { faults } from './faults.ts';
import { type OperationName, operations as table } from './operations.ts';
import type { Step } from './steps.ts';

interface Refusal {
  /** Absent: any operation. */
  readonly of?: readonly OperationName[];
  /** The step's other operation, its fault or its mood. Absent: any other operation. `undefined`: also none. */
  readonly beside?: readonly (OperationName | Step['fault'] | Step['mood'])[];
  /** Matches `CODE: MESSAGE`. */
  readonly error: RegExp;
}

const refusals: readonly Refusal[] = [
  // The other operation has come first, and has taken away what this one needs.
  { beside: ['stop', 'suspend', 'reboot', 'revert'], error: /^not-running/ },
  {
    of: ['migrate'],
    beside: ['stop', 'suspend', 'revert'],
    error: /has moved or stopped meanwhile/,
  },
  { beside: ['suspend'], error: /is (being )?suspended/ },
  {
    of: ['export', 'exportSnapshot', 'start', 'replace', 'liveReplace'],
    beside: ['start', 'liveReplace'],
    error: /^already-running/,
  },
  { beside: ['removeSnapshot', 'revert'], error: /has no snapshot|is being removed/ },
  {
    of: ['expireSnapshot'],
    beside: ['removeSnapshot', 'revert', 'replace', 'liveReplace', 'cancelledReplace'],
    error: /is not ready|has no snapshot/,
  },
  { beside: ['removeDisk', 'revert'], error: /has no disk/ },
  { of: ['copyFromBin'], beside: ['fill'], error: /^(unknown-item|inaccessible)/ },
  {
    of: ['snapshot', 'memorySnapshot', 'suspend', 'moveToPath'],
    beside: ['moveToPath'],
    error: /at (a|the) path/,
  },
  { of: ['moveToPath'], beside: ['snapshot', 'memorySnapshot'], error: /has snapshots/ },
  { of: ['removeDisk'], beside: ['moveToPath', 'moveToStore'], error: /or moved meanwhile/ },
  { of: ['moveToStore'], beside: ['moveToStore'], error: /already/ },
  // The table in docs/reference/operations.md refuses or cancels it, and the error names the other operation.
  { beside: ['stop', 'reboot'], error: /is being (stopped|rebooted)/ },
  { beside: ['export', 'exportSnapshot'], error: /^(conflict|lock-held).* (served|read)/ },
  { of: ['export', 'exportSnapshot'], error: /^(conflict|lock-held).* (being|migrating)/ },
  { of: ['start'], beside: ['moveToPath', 'moveToStore'], error: /being moved/ },
  { of: ['start'], beside: ['insertIso'], error: /being inserted/ },
  { of: ['start', 'liveReplace'], beside: ['replace', 'liveReplace'], error: /being restored/ },
  // The restore has ended before its cancellation.
  {
    of: ['cancelledReplace'],
    beside: [undefined],
    error: /^conflict.* (is not being restored|has ended meanwhile)/,
  },
  // A cancellation needs the former disks. Their replicas may be away, or lack writes that a full device has refused.
  {
    of: ['cancelledReplace'],
    beside: ['power', 'daemon', 'fill'],
    error: /^(inaccessible|storage-unavailable)/,
  },
  { of: ['reboot'], beside: ['memorySnapshot'], error: /is busy/ },
  {
    of: ['reboot', 'migrate'],
    beside: ['migrate', 'maintenance', 'drainHost', 'update'],
    error: /^conflict.* migrat/,
  },
  { of: ['removeDisk'], beside: ['ignoresUnplug'], error: /^conflict.* has not released it/ },
  { of: ['update'], beside: ['update'], error: /another update/ },
  {
    of: ['restore', 'liveRestore', 'copyBackupDisk', 'prune'],
    beside: ['prune'],
    error: /^unknown-backup/,
  },
];

/** What the same table refuses while the VM asks for a USB device. */
const ofUsb = {
  of: ['migrate', 'suspend', 'memorySnapshot'],
  error: /^(conflict|migration-failed).* has a USB device from pool/,
} satisfies Refusal;

/** What a host's shutdown says to the operation that it ends, to restart such a VM elsewhere. */
const ofRestart = /^stopped.* is shutting down$/;

/** `index` is that of the operation in its step. `hasUsb`: the VM asks for a USB device at some time of the step. */
export function isExpected(
  { code, message }: ApiError,
  step: Step,
  index: number,
  hasUsb: boolean,
): boolean {
  const { operations, fault } = step;
  if (fault !== undefined && faults[fault].errors.some((one) => one === code)) return true;
  // A drill needs an idle VM in a whole cluster. To work that begins too late for that check, it is a power cut.
  if (operations[index] === 'drill' && message.startsWith('The drill is refused')) return true;
  if (operations[1 - index] === 'drill' && faults.power.errors.some((one) => one === code))
    return true;
  // With a second host lost beside the drilled one, no new object gets a majority.
  const isAlone = operations[1 - index] === 'drill' && (fault === 'power' || fault === 'daemon');
  if (isAlone && code === 'policy-unsatisfiable') return true;
  const isTied = hasUsb && ofUsb.of.some((name) => name === operations[index]);
  if (isTied && ofUsb.error.test(`${code}: ${message}`)) return true;
  const other = operations[1 - index];
  if (operations[index] === 'qualify' && other === 'qualify' && code === 'conflict') return true;
  if (hasUsb && other === 'drainHost' && ofRestart.test(`${code}: ${message}`)) return true;
  if (other === 'removeSnapshot' && fault === 'cancel' && message.endsWith('is partly removed'))
    return true;
  const causes = [other, fault, step.mood];
  if (hasUsb && other !== undefined && table[other].evacuates) causes.push('stop');
  return refusals.some(
    ({ of, beside, error }) =>
      (of?.some((name) => name === operations[index]) ?? true) &&
      (beside?.some((cause) => causes.includes(cause)) ?? operations.length > 1) &&
      error.test(`${code}: ${message}`),
  );
}
