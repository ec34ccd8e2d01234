// Turns a seed into a plan: a scenario with faults as plain steps, plus fault points, which a scenario file cannot
// express. This is swarm testing (Groce et al., 2012): each seed omits most kinds of faults and mixes the rest in its
// own proportions, because a run in which everything happens all the time never reaches the states that need one thing
// to last.

import { timings, timingsProblem } from '../../../model/limits.ts';
import { defaultPolicy } from '../../../model/policy.ts';
import { defaultVm, mebibyte, numberedHosts } from '../../../scenario/defaults.ts';
import {
  productStrategies,
  type ScenarioCluster,
  type ScenarioHost,
  type ScenarioVm,
} from '../../../scenario/scenario.ts';
import type { Workload } from '../../world/guest/program.ts';
import { SeededRandom } from '../../world/random.ts';
import type { FaultBound } from '../budget.ts';
import { type Plan } from '../plan.ts';
import { withAdministration } from './administration.ts';
import { withCapacityLimits } from './capacity.ts';
import { withCeph } from './ceph.ts';
import { type Scope, shuffled } from './choices.ts';
import { withDiskChanges } from './disk-changes.ts';
import { withDiskCopies } from './disk-copies.ts';
import { withDrains } from './drains.ts';
import { withEncryption } from './encryption.ts';
import { drawExports } from './exports.ts';
import { drawErrors, drawFaults, drawHangs, drawImages, drawRot } from './faults/basic.ts';
import { withWrongClocks } from './faults/clocks.ts';
import { withDamagedReplica, withDamagedVotes } from './faults/damaged-files.ts';
import {
  type DrawDrives,
  drawClasses,
  drawDeviceFaults,
  drawDevices,
  drawServers,
} from './faults/devices.ts';
import { drawFaultPoints, drawFaultPointsAtRequests } from './faults/fault-points.ts';
import { withGuestSystems } from './faults/guest-systems.ts';
import { withLinkFaults, withSecondPath } from './faults/links.ts';
import { withPools } from './faults/pools.ts';
import { drawSlowDevices } from './faults/slow-devices.ts';
import { withUplinkFaults } from './faults/uplinks.ts';
import { withFillingDrives } from './filling-drives.ts';
import { withFirewalls } from './firewall.ts';
import { withGuestConversion } from './guest-conversions.ts';
import { withNetworkChanges } from './host-networks.ts';
import { withImport } from './imports.ts';
import { withLinkedClones } from './linked-clones.ts';
import { withLiveReplacement, withLiveRestore } from './live-restores.ts';
import { withLongTimes } from './long-times.ts';
import { withMaintenance } from './maintenance.ts';
import { withMixedOperations } from './mixed.ts';
import { withOutgrownDisks } from './outgrown-disks.ts';
import { drawPolicyChanges, possibleFailures, withExtraReplicas } from './policies.ts';
import { withHandoverFirst, withPreferredSite } from './preferred-sites.ts';
import { withQualification } from './qualifications.ts';
import { withDiskReturns, withHazardsToUndo, withRecycleBin } from './recycle-bin.ts';
import { drawHostRemovals, drawRemovals } from './removals.ts';
import { withPlannedRestarts } from './restarts.ts';
import { withRetreats } from './retreats.ts';
import { withSecondFailure } from './second-failures.ts';
import { withSharedDisks } from './shared-disks.ts';
import { withSiteRules } from './site-rules.ts';
import { withLostSpread } from './site-spread.ts';
import { withSites } from './sites.ts';
import { withSnapshots } from './snapshots.ts';
import { withWorkers } from './workers.ts';

/** The same seed gives the same plan. Each part draws from a stream of its own. */
export function planOf(seed: number, drives: DrawDrives = drawServers): Plan {
  const random = new SeededRandom(`plan ${seed}`);
  let plan = withNetworkChanges(random.stream('host networks'), operatedPlanOf(seed, drives));
  plan = withSecondFailure(random.stream('second failure'), plan);
  plan = withRetreats(random.stream('retreats'), plan);
  plan = withPreferredSite(random.stream('preferred site'), plan);
  plan = withSiteRules(random.stream('operations for sites'), plan);
  plan = withSecondPath(random.stream('second path'), plan);
  plan = withUplinkFaults(random.stream('uplinks'), plan);
  plan = withEncryption(random.stream('encryption'), plan);
  plan = withFirewalls(random.stream('firewalls'), plan);
  plan = withPools(random.stream('pools'), plan);
  plan = withDamagedVotes(random.stream('damaged votes'), plan);
  plan = withDamagedReplica(random.stream('damaged replica'), plan);
  plan = withGuestSystems(random.stream('guest systems'), plan);
  plan = withGuestConversion(random.stream('guest conversion'), plan);
  plan = withQualification(random.stream('qualification'), plan);
  plan = withFillingDrives(random.stream('filling drives'), plan);
  plan = withOutgrownDisks(random.stream('refits'), plan);
  plan = withSharedDisks(random.stream('shared disks'), plan);
  plan = withWrongClocks(random.stream('clocks'), plan);
  plan = withLiveRestore(random.stream('live restore'), plan);
  plan = withLiveReplacement(random.stream('live replacements'), plan);
  plan = withImport(random.stream('imports'), plan);
  plan = withLinkedClones(random.stream('linked clones'), plan);
  plan = withDiskCopies(random.stream('disk copies'), plan);
  plan = withRecycleBin(random.stream('recycle bin'), plan);
  plan = withDiskReturns(random.stream('disks in the bin'), plan);
  plan = withHazardsToUndo(random.stream('hazards to undo'), plan);
  return withHandoverFirst(random.stream('handover'), plan);
}

/** The plan on hosts with few drives, without changes of the hosts' networks, second failures, short retreats, a preferred site, rules of sites, the second path, faults of uplinks, encryption, firewalls, device pools,
 * damaged files, faults inside guests, conversions, qualifications, wrong clocks, live restores, imports, linked clones, copies of disks and the recycle bin. */
export function operatedPlanOf(seed: number, drives: DrawDrives = drawDevices): Plan {
  const random = new SeededRandom(`plan ${seed}`);
  let plan = withAdministration(random.stream('administration'), roomyPlanOf(seed, drives));
  plan = withSites(random.stream('sites'), plan);
  plan = withLostSpread(random.stream('spread'), plan);
  return withCapacityLimits(random.stream('capacity'), plan);
}

/** The plan on hosts that have ample memory and no sites, without balancing, admission control, restart limits or
 * the features of administration.ts. */
export function roomyPlanOf(seed: number, drives: DrawDrives = drawDevices): Plan {
  const random = new SeededRandom(`plan ${seed}`);
  let plan = drawBasicPlan(random, seed, drives);
  plan = withPlannedRestarts(random.stream('planned restarts'), plan);
  plan = withWorkers(random.stream('workers'), plan);
  plan = withMaintenance(random.stream('operations'), plan);
  plan = withCeph(random.stream('Ceph'), plan);
  plan = withDiskChanges(random.stream('disk changes'), plan);
  plan = withSnapshots(random.stream('snapshots'), plan);
  plan = withMixedOperations(random.stream('mixed'), plan);
  plan = withExtraReplicas(random.stream('copies'), plan);
  plan = withDrains(random.stream('drains'), plan);
  return withLongTimes(random.stream('long times'), plan);
}

function drawBasicPlan(random: SeededRandom, seed: number, drives: DrawDrives): Plan {
  const drawn = drawCluster(random);
  const cluster = { ...drawn, hosts: drives(random.stream('devices'), drawn.hosts) };
  const plainVms = drawVms(random.stream('VMs'), cluster.hosts);
  const ruledVms = drawRules(random.stream('rules'), plainVms);
  const placedVms = drawClasses(random.stream('classes'), ruledVms, cluster.hosts);
  const vms = drawShared(random.stream('shared storage'), placedVms);
  const durationMs = 40_000 + random.stream('story').below(50_000);
  const scope: Scope = { ...cluster, vms, durationMs };
  const onObjects = { ...scope, vms: vms.filter((vm) => vm.storage === 'object') };
  const hangs = drawHangs(random.stream('hangs'), scope);
  const slow = drawSlowDevices(random.stream('slow devices'), scope);
  const images = drawImages(random.stream('images'), scope);
  const options = { ...cluster.options, ...hangs.options, ...images.options, ...slow.options };
  const rot = drawRot(random.stream('rot'), onObjects);
  const requests = [
    ...drawPolicyChanges(random.stream('policies'), onObjects),
    ...drawRemovals(random.stream('removals'), onObjects),
    ...drawExports(random.stream('services'), onObjects),
  ];
  const faults = [
    ...withLinkFaults(random.stream('links'), scope, drawFaults(random.stream('faults'), scope)),
    ...rot,
    ...hangs.steps,
    ...images.steps,
    ...slow.steps,
    ...requests,
    ...drawHostRemovals(random.stream('host removals'), scope),
    ...drawDeviceFaults(random.stream('device faults'), scope),
    ...drawErrors(random.stream('errors'), onObjects),
  ];
  return {
    scenario: {
      name: `explored seed ${seed}`,
      seed,
      pending: null,
      durationMs,
      // Scrubbing is frequent, because rot that nobody reads would otherwise be found only after a week.
      cluster: {
        ...cluster,
        options: rot.length === 0 ? options : { ...options, scrubInterval: 5000 },
      },
      strategies: productStrategies,
      vms,
      steps: faults.sort((a, b) => a.atMs - b.atMs),
      expect: [],
    },
    faultPoints: [
      ...drawFaultPoints(random.stream('strikes'), durationMs),
      ...drawFaultPointsAtRequests(random, requests),
    ],
    faultBound: drawFaultBound(random.stream('mercy')),
    workload: drawWorkload(random.stream('workload')),
    turnMs: random.stream('turns').pick([0, 0, 2, 10, 40]),
    abandoned: drawAbandoned(random.stream('core'), cluster.hosts),
  };
}

function drawCluster(random: SeededRandom): ScenarioCluster {
  const swarm = random.stream('cluster');
  const count = swarm.pick([3, 3, 3, 3, 4, 4, 5, 5, 5, 6, 7, 8, 9]);
  const hasWitness = swarm.chance(0.15);
  const hosts = numberedHosts(count).map(
    (host, index): ScenarioHost =>
      hasWitness && index === count - 1 ? { ...host, kind: 'witness' } : host,
  );
  const networks = swarm.chance(0.4) ? 'shared' : 'separate';
  const loss = random.stream('loss');
  const some = () => loss.pick([0, 0, 0, 0, 0.001, 0.01]);
  const options = drawOptions(random.stream('timings'));
  return {
    hosts,
    networks,
    options,
    drift: drawDrift(random.stream('drift'), hosts, options),
    loss: { storage: some(), ha: some() },
    backend: 'builtin',
    guest: 'qemu',
  };
}

/** Timings that the product accepts; half of the seeds have the usual ones. */
function drawOptions(random: SeededRandom): Record<string, number> {
  const hasDefaults = random.chance(0.5);
  const heartbeatInterval = random.pick([250, 500, 500, 800]);
  const leaseDuration = random.pick([3000, 4000, 4000, 6000, 10_000]);
  const suspectAfter = random.pick([1700, 2000, 3000]);
  const drawn = {
    heartbeatInterval,
    leaseDuration,
    // A fifth of the lease is a small margin, but still covers any drift that is drawn.
    safetyMargin: random.chance(0.4) ? leaseDuration / 5 : leaseDuration / 4,
    suspectAfter,
    failAfter: suspectAfter + random.pick([500, 1000, 2000]),
    componentTimeout: random.pick([1000, 2000, 2000, 4000]),
    finishAfter: random.pick([300, 500, 1500]),
    bitmapClear: random.pick([300, 2000]),
    resyncRetry: random.pick([500, 1000]),
    directorySync: random.pick([2000, 5000]),
  };
  const named = Object.entries(drawn).map(([name, ms]) => [`${name}Ms`, ms]);
  const problem = timingsProblem({ ...timings, ...Object.fromEntries(named) });
  if (problem !== null) throw new Error(`drew invalid timings: ${problem}`);
  // Without these options a run is usually over before any host counts as permanently lost.
  const repair = random.stream('repair');
  const repairs = repair.chance(0.4)
    ? {
        repairDelay: repair.pick([16_000, 20_000, 30_000]),
        repairInterval: repair.pick([500, 2000]),
      }
    : {};
  return hasDefaults ? repairs : { ...drawn, ...repairs };
}

/** Two clocks never drift apart by more than four fifths of the safety margin during one lease. */
function drawDrift(
  random: SeededRandom,
  hosts: readonly ScenarioHost[],
  options: Readonly<Record<string, number>>,
): Record<string, number> {
  const lease = options['leaseDuration'] ?? timings.leaseDurationMs;
  const margin = options['safetyMargin'] ?? timings.safetyMarginMs;
  const limit = Math.floor(((0.4 * margin) / lease) * 1000) / 1000;
  const bound = Math.min(limit, random.pick([0, 0, 0, 0.001, 0.01, 0.05, limit, limit]));
  if (bound === 0) return {};
  return Object.fromEntries(
    hosts.map(({ name }) => {
      const draw = random.next() * 2 - 1;
      // Often at the limit, because nothing is at stake between the extremes.
      const drift = random.chance(0.5) ? Math.sign(draw) * bound : draw * bound;
      return [name, Math.round(drift * 1e5) / 1e5];
    }),
  );
}

function drawVms(random: SeededRandom, hosts: readonly ScenarioHost[]): ScenarioVm[] {
  const full = hosts.filter((host) => host.kind === 'full').map((host) => host.name);
  const count = 1 + random.below(4);
  return Array.from({ length: count }, (_, index): ScenarioVm => {
    const own = random.stream(`vm${index + 1}`);
    const failuresToTolerate = own.pick(possibleFailures([0, 1, 1, 1, 1, 2], hosts));
    const data = shuffled(own, full).slice(0, failuresToTolerate + 1);
    const others = hosts.map((host) => host.name).filter((name) => !data.includes(name));
    const witnesses = shuffled(own, others).slice(0, failuresToTolerate);
    const disks = own.chance(0.3) ? 2 : 1;
    return {
      ...defaultVm,
      name: `vm${index + 1}`,
      on: own.pick(full),
      memoryBytes: 96 * mebibyte,
      disksBytes: Array.from({ length: disks }, () => (1 + own.below(3)) * mebibyte),
      policy: { failuresToTolerate, stripes: own.chance(0.2) ? 2 : 1 },
      components: [...data, ...witnesses],
      required: disks === 2 && own.stream('required').chance(0.3) ? ['disk0'] : null,
      protected: own.chance(0.95),
      powered: own.chance(0.97),
    };
  });
}

/** Draws rules that HA must follow, in a third of the seeds. */
function drawRules(random: SeededRandom, vms: readonly ScenarioVm[]): ScenarioVm[] {
  if (!random.chance(0.35)) return [...vms];
  return vms.map((vm, index): ScenarioVm => {
    const own = random.stream(vm.name);
    const before = vms.slice(0, index).map(({ name }) => name);
    return {
      ...vm,
      priority: own.pick(['highest', 'medium', 'lowest']),
      after: before.filter(() => own.chance(0.3)),
      readyWhen: own.chance(0.3) ? 'heard' : null,
      separate: own.chance(0.3) ? 'apart' : null,
      isolationResponse: own.chance(0.3) ? 'kill' : null,
    };
  });
}

/** In some of the seeds, puts some of the VMs on storage that all hosts see: they have only the namespace object,
 * placed like any other. The other seeds are what they would be without this. */
function drawShared(random: SeededRandom, vms: readonly ScenarioVm[]): ScenarioVm[] {
  if (!random.chance(0.15)) return [...vms];
  return vms.map((vm): ScenarioVm => {
    if (!random.stream(vm.name).chance(0.5)) return vm;
    return { ...vm, storage: 'shared', components: null, required: null, policy: defaultPolicy };
  });
}

function drawFaultBound(random: SeededRandom): FaultBound {
  const draw = random.next();
  if (draw < 0.3) return 'policy';
  return draw < 0.96 ? 'data' : 'none';
}

function drawWorkload(random: SeededRandom): Workload {
  return {
    intervalMs: random.pick([20, 50, 100, 250, 1000]),
    blocks: random.pick([3, 8, 16]),
    usesFirstOnly: random.chance(0.25),
    comesUpMs: random.pick([0, 0, 0, 300, 1500, 4000]),
    ...(random.chance(0.5) && { forcesRings: true }),
    ...(random.stream('layers').chance(0.2) && { forcesQcow2: true }),
  };
}

/** Usually all hosts come back; otherwise some do not, but always fewer than half. */
function drawAbandoned(random: SeededRandom, hosts: readonly ScenarioHost[]): string[] {
  if (random.chance(0.8)) return [];
  const names = shuffled(random, hosts).map((host) => host.name);
  return names.slice(0, 1 + random.below(Math.floor((hosts.length - 1) / 2)));
}
