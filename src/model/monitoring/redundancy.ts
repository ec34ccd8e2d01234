// What a host's bonds and md arrays lack of their redundancy, in the words that the status and `doctor` share.

export interface BondFault {
  readonly name: string;
  /** The number of ports that its network file names, and that are not in the bond. */
  readonly missing: number;
  /** Ports without a link. */
  readonly down: readonly string[];
  /** Ports on which the switch sends no LACP. */
  readonly unanswered: readonly string[];
  /** Ports that have an LACP partner, but are outside the aggregator that the bond uses. */
  readonly split: readonly string[];
  /** Ports of the right aggregator on which LACP has not agreed to carry traffic. */
  readonly suspended: readonly string[];
}

export interface ArrayFault {
  /** The kernel's name, such as `md127`. */
  readonly name: string;
  readonly drives: number;
  readonly lacking: number;
  /** The members that Linux has marked as faulty. */
  readonly failed: readonly string[];
  /** Null if it is not being rebuilt. */
  readonly rebuiltPercent: number | null;
}

/** `state` completes a sentence that names the bond or array. Neither has a full stop. */
interface Diagnosis {
  readonly state: string;
  readonly fix: string;
}

export function bondDiagnosis(fault: BondFault): Diagnosis {
  const { missing, down, unanswered, split, suspended } = fault;
  const all: Diagnosis[] = [];
  const add = (ports: readonly string[], state: (names: string) => string, fix: string): void => {
    if (ports.length > 0) all.push({ state: state(ports.join(', ')), fix });
  };
  if (missing > 0) {
    const fix = "Look for the network card in `ip link`, and for its driver's errors in `dmesg`";
    all.push({ state: `lacks ${missing} of its ports`, fix });
  }
  add(down, (names) => `has no link on ${names}`, 'Check the cable and the switch port');
  add(
    unanswered,
    (names) => `has no LACP partner on ${names}`,
    "Put the switch ports into a port channel with LACP, or set the bond's mode to `active-backup`",
  );
  add(
    split,
    (names) => `does not use ${names}, which LACP has put into another aggregator`,
    "Put all its ports into one port channel, at one speed and on switches that act as one, or set the bond's mode to `active-backup`",
  );
  add(
    suspended,
    (names) => `does not use ${names}, which LACP has not brought into service`,
    'Look on the switch for a suspended member of the port channel',
  );
  return {
    state: all.map(({ state }) => state).join(', and '),
    fix: all.map(({ fix }) => fix).join('. '),
  };
}

export function arrayDiagnosis(fault: ArrayFault): Diagnosis {
  const { name, drives, lacking, failed, rebuiltPercent } = fault;
  const device = `/dev/${name}`;
  const members = failed.map((member) => `/dev/${member}`).join(', ');
  if (lacking === 0) {
    const fix = `Remove it with \`mdadm ${device} --remove failed\`, and replace the drive`;
    return { state: `has the failed member ${members}`, fix };
  }
  const state = `lacks ${lacking} of its ${drives} drives${members && ` (${members} failed)`}`;
  if (rebuiltPercent !== null) {
    const fix = 'Wait for the rebuild; `cat /proc/mdstat` shows the time that is left';
    return { state: `${state}, and is being rebuilt (${rebuiltPercent}% done)`, fix };
  }
  const fix = `\`mdadm --detail ${device}\` shows which drives are left. Replace the drive, or add it again with \`mdadm ${device} --add PARTITION\``;
  return { state, fix };
}
