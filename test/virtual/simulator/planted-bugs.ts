// Deliberate mistakes in the protocols, as mutation tests for the simulator: each replaces a few characters of one
// source file in a copy of the compiled program, and the simulator must then report a violated invariant.
// `make planted-bugs` runs the search for all of them.

import type { Patch, PlantedBug } from './patch.ts';
import { comparisonBugs } from './planted-comparison-bugs.ts';
import { keeperBugs } from './planted-keeper-bugs.ts';
import { outageBugs } from './planted-outage-bugs.ts';
import { overlayBugs } from './planted-overlay-bugs.ts';
import { partialBugs } from './planted-partial-bugs.ts';
import { repairBugs } from './planted-repair-bugs.ts';
import { replicaBugs } from './planted-replica-bugs.ts';
import { retreatBugs } from './planted-retreat-bugs.ts';

const fencing = ['single-instance', 'started-with-lock', 'stopped-before-next-lock'] as const;
const consensus = ['linearizable-registers', 'commit-has-majority'] as const;
const durability = ['no-lost-write', 'flushed-is-durable', 'marks-cover-differences'] as const;
const lateWrites = ['no-stale-write', 'no-lost-write'] as const;

function ofDegradedDisk(title: string): Pick<PlantedBug, 'foundBy' | 'failingTest'> {
  return {
    foundBy: [],
    failingTest: { file: 'test/virtual/storage/disk/degraded.test.ts', title },
  };
}

const ofHistories: Pick<PlantedBug, 'foundBy' | 'failingTest'> = {
  foundBy: [],
  failingTest: {
    file: 'test/virtual/cluster/standby/history/history.property.test.ts',
    title: 'through history',
    seeds: 12,
  },
};

const ofSettings: Pick<PlantedBug, 'foundBy' | 'failingTest'> = {
  foundBy: ['no-unexpected-error'],
  failingTest: {
    file: 'test/machine/cli/api/settings.property.test.ts',
    title: 'keeps all that it does not name',
  },
};

function ofLineage(title: string): Pick<PlantedBug, 'foundBy' | 'failingTest'> {
  return {
    foundBy: [],
    failingTest: { file: 'test/virtual/cluster/standby/history/lineage.test.ts', title },
  };
}

const ofFile =
  (file: string) =>
  (title: string): Pick<PlantedBug, 'foundBy' | 'failingTest'> => ({
    foundBy: [],
    failingTest: { file, title },
  });
const ofLostVotes = ofFile('test/virtual/cluster/devices/lost-votes.test.ts');
const ofDamagedJournal = ofFile('test/virtual/storage/journal-damage.test.ts');
const ofRelearning = ofFile('src/storage/register/relearning.test.ts');

/** The control of `make test-qemu`. It needs a QEMU with the defect. */
export const unguardedMirror: Patch = {
  name: 'a mirror job is trusted on every QEMU',
  why: 'writes during its first scan are lost',
  file: 'qemu/block-copy/mirror-scan.ts',
  find: "!hasDefect(version, 'mirror-scan')",
  replace: 'true',
};

export const plantedBugs: readonly PlantedBug[] = [
  {
    name: 'lease without the voters refusal',
    why: 'a voter lets others end a lock whose holder it has promised to protect',
    file: 'storage/lock/voter.ts',
    find: 'if (holder === null) return 0;\n    const now',
    replace: 'if (holder !== undefined) return 0;\n    const now',
    foundBy: fencing,
    seed: 5,
  },
  {
    name: 'voter forgets its promises when it restarts',
    why: 'after a restart it ends locks at once, though it may have promised not to',
    file: 'storage/lock/voter.ts',
    find: 'Math.max(this.#startedAtMs, this.#inTouchSince(record, from)) +',
    replace: '0 *',
    foundBy: fencing,
    seed: 8,
  },
  {
    name: 'paused guest resumed without a majority',
    why: 'a lapsed lease is taken for one that has just begun',
    file: 'runner/fencing.ts',
    // It goes around the runner's assertion, which would catch the mistake before the simulator's checkers do.
    find: 'if (deadlineMs === null || entry.guest === null || entry.disks === null) return;',
    replace: `if (entry.guest?.state !== 'paused' || entry.disks === null || entry.isYielded) return;
      if (deadlineMs === null) return entry.guest.resume(this.#context.clock.now() + 4000);`,
    foundBy: fencing,
    seed: 17,
  },
  {
    name: 'guard gets a later deadline than the lease has',
    why: 'where the daemon stands still, nobody stops the guest in time',
    file: 'runner/fencing.ts',
    find: 'entry.guest?.extend(deadlineMs);\n    if (entry.guest?.state',
    replace: 'entry.guest?.extend(deadlineMs + 4000);\n    if (entry.guest?.state',
    foundBy: fencing,
    seed: 8,
  },
  {
    name: 'voters changed in one jump',
    why: 'the old voters may decide on without the new ones',
    file: 'storage/register/change.ts',
    find: 'const voting = record.nextVoters === undefined ? this.#voting : votingOf(record);',
    replace: `if (record.nextVoters !== undefined) {
      const { nextVoters, ...rest } = record;
      record = { ...rest, voters: nextVoters };
    }
    const voting = this.#voting;`,
    foundBy: consensus,
    seed: 8,
  },
  {
    name: 'joint record decided by the old voters alone',
    why: 'the new voters have heard nothing, and decide alone after the second step',
    file: 'model/record.ts',
    find: 'return groupsOf(voting).every((group)',
    replace: 'return groupsOf(voting).slice(0, 1).every((group)',
    foundBy: consensus,
    seed: 3,
  },
  {
    name: 'no safety margin',
    why: 'clocks that run at different rates end the lease at different times',
    file: 'storage/lock/heartbeat.ts',
    find: 'runMs: leaseDurationMs - safetyMarginMs',
    replace: 'runMs: leaseDurationMs',
    foundBy: fencing,
    seed: 40,
  },
  {
    name: 'directory as authority',
    why: 'a lock is taken in what the directory has of the record, which lags',
    file: 'storage/lock/locks.ts',
    find: 'withLockTaken(current, this.#self, wanted.use)',
    replace: 'withLockTaken(this.#known(vm), this.#self, wanted.use)',
    foundBy: ['protection-kept', ...consensus],
    failingTest: {
      file: 'src/storage/lock/locks.test.ts',
      title: 'keeps a change that its taker has not heard of',
    },
  },
  {
    name: 'HA starts what is not protected any more',
    // Random faults cannot expose this mistake in the locking step alone, because the voters check the record first.
    why: 'neither the voters that are asked about the lock nor the step that takes it look at the record',
    file: 'storage/lock/record-edits.ts',
    find: "protectionOf } from '../../model/ha/protection.ts';",
    replace: `protectionOf as recorded } from '../../model/ha/protection.ts';
const protectionOf = (record) => recorded(record) && { ...recorded(record), protected: true };`,
    foundBy: ['ha-starts-protected'],
    seed: 15,
  },
  {
    name: 'protection reported without commit',
    why: 'the master says protected before the record does',
    file: 'ha/master/protector.ts',
    find: 'await vmAccess.protect(vm, value);',
    replace: 'void vmAccess.protect(vm, value);',
    foundBy: ['protection-kept'],
    seed: 1,
  },
  {
    name: 'acceptor answers before it is durable',
    why: 'a loss of power takes back what others count on',
    file: 'storage/journal/journal.ts',
    find: 'this.#queue.push({ what: entry, done });',
    replace: `this.#queue.push({ what: entry, done: (error) => (error === null ? null : done(error)) });
    this.#clock.defer(() => done(null));`,
    foundBy: consensus,
    failingTest: {
      file: 'src/storage/register/acceptor.test.ts',
      title: 'only when the first one is durable',
    },
  },
  {
    name: 'acceptor does not keep its promise',
    why: 'it accepts what is older than what it has promised, and an update is lost',
    file: 'storage/register/acceptor.ts',
    find: 'this.#change(object, register, { ...register.state, promised: ballot });',
    replace: 'this.#change(object, register, { ...register.state });',
    foundBy: consensus,
    failingTest: {
      file: 'src/storage/register/acceptor.test.ts',
      title: 'in the order of the decisions',
    },
  },
  {
    name: 'acceptor forgets its promise when it restarts',
    why: 'two proposers may both believe that they have a majority',
    file: 'storage/register/acceptor.ts',
    find: 'register.written = register.state.accepted?.ballot ?? null;',
    replace: `register.written = register.state.accepted?.ballot ?? null;
      register.state = { ...register.state, promised: register.written };`,
    foundBy: consensus,
    failingTest: {
      file: 'src/storage/register/acceptor.test.ts',
      title: 'keeps after the loss of power',
    },
  },
  {
    name: 'in-sync change after the acknowledgement',
    why: 'a write is acknowledged before the record says that a silent copy does not count',
    file: 'storage/disk/in-sync-set.ts',
    find: 'if (failing.length === 0) return;',
    replace: `if (failing.length === 0) return;
      for (const replica of failing) replica.drop();`,
    foundBy: ['in-sync-before-acknowledge'],
    seed: 3,
  },
  {
    name: 'silent host that counts as a proof',
    why: 'its kernel sends a write to shared storage after the next guest has started',
    file: 'runner/path-fence.ts',
    find: ".catch(() => 'ending');",
    replace: ".catch(() => 'ended');",
    foundBy: lateWrites,
    seed: 155,
  },
  {
    name: 'take-over that skips the disks epoch',
    why: 'a component lets an older epoch in again',
    file: 'storage/component/fencing.ts',
    find: 'if (compareFences(fence, header.meta.fence) < 0) {',
    replace: 'if (fence.epoch < 0) {',
    foundBy: ['no-stale-write'],
    failingTest: {
      file: 'src/storage/component/component.test.ts',
      title: 'serves only who took it last',
    },
  },
  {
    name: 'resync joins before it is complete',
    why: 'the record counts a copy that does not hold everything yet',
    file: 'storage/disk/resync.ts',
    // It goes around the check of the replica's version, which would refuse the join.
    find: 'mirror.resync(missed, replica, how, () => this.join(mirror, replica, isCurrent));',
    replace: `mirror.resync(missed, replica, how, () => {});
      Promise.resolve().then(() =>
        this.inSync.join(replica, () => isCurrent() && ['syncing', 'joining'].includes(replica.state), () => {}));`,
    foundBy: durability,
    seed: 1,
  },
  {
    name: 'returning copy counts without resync',
    why: 'what it missed is not copied to it',
    file: 'storage/disk/resync.ts',
    find: 'missed.addAll(regions);',
    replace: 'missed.deleteAll(missed);',
    foundBy: durability,
    seed: 7,
  },
  {
    name: 'FLUSH of one copy only',
    why: 'the others may lose what was flushed',
    file: 'storage/mirror/mirror.ts',
    find: 'this.replicas.filter(takesPartInFlushes)',
    replace: 'this.replicas.filter(takesPartInFlushes).slice(0, 1)',
    foundBy: durability,
    seed: 1,
  },
  {
    name: 'loss of un-synced writes not noticed',
    why: 'a copy whose machine lost power goes on as if nothing was lost',
    file: 'storage/mirror/replica.ts',
    find: 'if (mayHaveLost && !this.durability.isClean) return this.loseWrites();',
    replace: '',
    foundBy: durability,
    failingTest: {
      file: 'test/virtual/storage/disk/power-loss-during-eviction.test.ts',
      title: 'the other one has lost writes',
    },
  },
  {
    name: 'a read does not verify its checksum',
    why: 'what a device makes of the data is passed on as what was written',
    file: 'storage/component/read-path.ts',
    find: 'done(mismatch, bytes);',
    replace: 'done(null, bytes);',
    foundBy: durability,
    failingTest: {
      file: 'test/virtual/storage/disk/bit-rot-after-restarts.test.ts',
      title: 'serves a rotten block',
    },
  },
  {
    name: 'no range locks',
    why: 'a resync overwrites what a guest writes meanwhile',
    file: 'storage/mirror/range-locks.ts',
    find: 'return (a.exclusive || b.exclusive) && a.from < b.to && b.from < a.to;',
    replace: 'return a.from > b.to && b.from > a.to;',
    ...ofDegradedDisk('keeps a write to a piece that is being copied'),
  },
  {
    name: 'write-intent cleared too early',
    why: 'bits are cleared when a write is acknowledged, whoever else still lacks it',
    file: 'storage/mirror/mirror.ts',
    find: 'if (!isRefused) finished();',
    replace: `finished();
          this.dirty.settleQuiet(0);
          const regions = this.dirty.removeQuiet(this.dirty.quietOnes());
          for (const replica of this.replicas) replica.clearIntent(regions);`,
    foundBy: durability,
    seed: 8,
  },
  {
    name: 'marks cleared while a replica is away',
    why: 'the replica never gets what it has missed',
    file: 'storage/mirror/intent-clearing.ts',
    find: 'const isComplete = inSync.length === replicas.length',
    replace: 'const isComplete = inSync.length > 0',
    foundBy: durability,
    seed: 23,
  },
  {
    name: 'marks called equal without a flush',
    why: 'after a loss of power the replicas differ, and nobody reconciles them',
    file: 'storage/mirror/intent-clearing.ts',
    find: 'flushAll(flushed, () => {',
    replace: 'flushAll([], () => {',
    ...ofDegradedDisk('nothing to reconcile after a power cut'),
  },
  {
    name: 'marks called equal stay so during a write',
    why: 'the piece log hides the write after a crash',
    file: 'storage/component/intent/write-intent.ts',
    find: ' && !this.#log.mayHave(region);',
    replace: ';',
    ...ofDegradedDisk('compares whole regions that were being written'),
  },
  {
    name: 'marks are saved without a sync',
    why: 'the piece log vouches for data that a loss of power takes',
    file: 'storage/component/syncs.ts',
    find: 'if (intent.unsynced().size > 0) {',
    replace: 'if (intent.unsynced().size < 0) {',
    ...ofDegradedDisk('has everything after a clean stop'),
  },
  {
    name: 'marks of an older release are narrowed down',
    why: 'that release has written without revoking the entries of the piece log',
    file: 'storage/component/meta.ts',
    find: 'meta.logSequence === sequence',
    replace: 'meta.logSequence !== undefined',
    ...ofDegradedDisk('distrusts the piece log'),
  },
  {
    name: 'marks of the returning replica are left out',
    why: 'it keeps a write that nobody else has',
    file: 'storage/mirror/copy/replica-resync.ts',
    find: '[target, ...stripe.replicas',
    replace: '[...stripe.replicas',
    ...ofDegradedDisk('undoes a write that only the returning replica has'),
  },
  {
    name: 'marks are trusted for writes in flight',
    why: 'a write that is queued on the source never reaches the returning replica',
    file: 'storage/mirror/copy/replica-resync.ts',
    find: 'pieces.forget(inFlight);',
    replace: '',
    ...ofDegradedDisk('resyncs the writes that were queued'),
  },
  {
    name: 'marks are trusted for a closed region',
    why: 'a reconciliation changes the source of the resync after that has named its pieces',
    file: 'storage/mirror/copy/replica-resync.ts',
    find: 'inFlight.addAll(stripe.closed.regions);',
    replace: '',
    foundBy: [],
    failingTest: {
      file: 'src/storage/mirror/copy/replica-resync.test.ts',
      title: 'evicted source',
    },
  },
  {
    name: 'FLUSH joins one that began before its write',
    why: 'the write is taken for durable',
    file: 'storage/mirror/mirror.ts',
    find: 'this.flushes.wrote();',
    replace: '',
    ...ofDegradedDisk('does not take a write for flushed'),
  },
  {
    name: 'resync target stays out of flushes',
    why: 'it joins, and then loses flushed writes',
    file: 'storage/mirror/copy/replica-resync.ts',
    // It gets its version, without which it could not join.
    find: 'keep(done);',
    replace: 'keep(() => { target.facts.isCatchingUp = true; done(); });',
    ...ofDegradedDisk('flushes for the guest without waiting'),
  },
  {
    name: 'resync target acknowledges FUA without a sync',
    why: 'the write was sent before its last flush, and has landed after it',
    file: 'storage/mirror/replica.ts',
    find: '(this.#facts.isCatchingUp ? done() : this.flush(done))',
    replace: 'done()',
    ...ofDegradedDisk('makes a FUA write durable'),
  },
  ...replicaBugs,
  ...comparisonBugs,
  ...repairBugs,
  ...outageBugs,
  ...partialBugs,
  ...overlayBugs,
  ...keeperBugs,
  ...retreatBugs,
  {
    name: 'nobody remembers how old devices are',
    why: 'a disk that was put back from an image vouches for what it has forgotten',
    file: 'storage/devices/generation.ts',
    find: 'return age <= (known?.[1] ?? beforeThem);',
    replace: 'return known !== null;',
    foundBy: [...durability, ...consensus],
    failingTest: {
      file: 'test/virtual/cluster/devices/rolled-back-device.test.ts',
      title: 'is found out after all hosts were off',
    },
  },
  {
    name: 'lost votes: a journal may end before its note',
    why: 'a voter that has forgotten an eviction gives a majority to the record before it',
    file: 'storage/journal/recovery.ts',
    find: 'Math.max(expected.leastSequence, noted?.sequence ?? 0)',
    replace: 'expected.leastSequence',
    ...ofLostVotes('gives no majority to an old record'),
  },
  {
    name: 'lost votes: the digest of a journal is not compared',
    why: "another host's journal passes for this one's",
    file: 'storage/journal/recovery.ts',
    find: 'digest !== noted.digest',
    replace: 'digest !== digest',
    ...ofDamagedJournal('a journal that is foreign'),
  },
  {
    name: 'lost votes: a superblock may be older than the note',
    why: 'the journal from before a compaction is used, and the current one is deleted',
    file: 'storage/journal/open-journal.ts',
    find: 'if (notedGeneration > generation) {',
    replace: 'if (notedGeneration < 0) {',
    ...ofDamagedJournal('two superblocks from before a compaction'),
  },
  {
    name: 'lost votes: the newest superblock wins, whatever its store',
    why: "a store takes the id of an earlier one, and answers for that store's votes",
    file: 'storage/journal/superblock.ts',
    find: 'fit(b) - fit(a) || b.generation - a.generation',
    replace: 'b.generation - a.generation',
    ...ofDamagedJournal('a superblock of an earlier store'),
  },
  {
    name: 'lost votes: only the last run has to cover what others saw of a journal',
    why: 'a journal that was cut outgrows the evidence',
    file: 'storage/devices/generation.ts',
    find: 'later.find(',
    replace: 'later.findLast(',
    ...ofLostVotes('although the journal has grown'),
  },
  {
    name: 'lost votes: the note does not vouch for the generation',
    why: 'the loss of the file age alone shuts a healthy store out',
    file: 'storage/devices/rollback-detector.ts',
    find: 'latestAge(found) < notedAge',
    replace: 'latestAge(found) < 0',
    ...ofLostVotes('is repaired after any damage'),
  },
  {
    name: 'lost votes: relearning does not wait for changes under way',
    why: 'a proposer completes its majority with a vote that is lost',
    file: 'storage/register/proposer.ts',
    find: 'let left = this.#pending;',
    replace: 'let left = 0;',
    ...ofRelearning('waits for the changes'),
  },
  {
    name: 'lost votes: a host without a store says that it knows no votes',
    why: 'objects that only two damaged hosts knew are left out',
    file: 'storage/register/relearning.ts',
    find: 'reply.fail(acceptor.failure)',
    replace: 'reply.ok([])',
    ...ofRelearning('cannot tell which votes'),
  },
  {
    name: 'lost votes: records are relearned from a directory',
    why: 'a record that is chosen, but not yet announced, loses its majority',
    file: 'storage/register/relearning.ts',
    find: "entry?.record.kind === 'tombstone'",
    replace: "entry?.record.kind === 'namespace'",
    ...ofRelearning('through a host that knows an older one'),
  },
  {
    name: 'lost votes: a former voter relearns nothing',
    why: 'it answers with an empty state, and the old voters have a majority again',
    file: 'storage/register/relearning.ts',
    find: 'this.#read.set(object, chosen);',
    replace: 'if (ownVoter(chosen.record, voter.host, voter.store) === undefined) return [];',
    ...ofRelearning('as a former voter'),
  },
  {
    name: 'lost votes: a component of an unknown object does not stop the relearning',
    why: 'a VM that only this host had disappears without a word',
    file: 'storage/register/relearning.ts',
    find: 'if (unknown !== null)',
    replace: "if (unknown === '')",
    ...ofLostVotes('had the only vote'),
  },
  {
    name: 'ids of dropped tombstones are not kept',
    why: 'a disk that was put back from an image brings a removed VM back',
    file: 'storage/register/forgotten-ids.ts',
    find: 'this.#buckets.set(index, bucket.add(id));',
    replace: 'if (this.#size === 0) return false;',
    foundBy: consensus,
    failingTest: {
      file: 'src/storage/directory/forgotten.test.ts',
      title: 'is refused after all hosts have lost power',
    },
  },
  {
    name: 'ids of standby updates are kept',
    why: 'each update leaves an id on every host, until no daemon can start',
    file: 'storage/directory/tombstones.ts',
    find: 'dropped: true',
    replace: 'forgotten: true',
    ...ofFile('test/machine/age/age.test.ts')('what recurs leaves nothing behind'),
  },
  {
    name: 'a store that has shed its ids takes any record',
    why: 'a disk that was put back from an image starts a VM that was removed before the upgrade',
    file: 'storage/register/acceptor.ts',
    find: 'if (mixed.isShed && voter.level === undefined && !isForTombstone) return null;',
    replace: '',
    ...ofFile('test/virtual/cluster/vm-removal/forgetting.test.ts')('still no removed VM starts'),
  },
  {
    name: 'not the newest of what a majority has accepted',
    why: 'a proposer goes on from the first answer, and a chosen record is lost',
    file: 'storage/register/quorum.ts',
    find: 'const all = withKnowledge(promises[0] as Found, promises);',
    replace: 'const all = withKnowledge(promises.at(-1) as Found, promises);',
    foundBy: consensus,
    seed: 3,
  },
  {
    name: 'lock transfer ignores the ticket and the epoch',
    why: 'a late target takes the lock, although the source has run the guest again',
    file: 'storage/lock/transfer.ts',
    find: 'if (!isValid || !isLockedBy(current, ticket.from, ticket.epoch)) {',
    replace: 'if (ticket.serial < 0) {',
    foundBy: ['no-stale-memory'],
    failingTest: {
      file: 'test/virtual/cluster/lock-transfer/ticket.test.ts',
      title: 'is refused after the same daemon has resumed the guest',
    },
  },
  {
    name: 'lock transfer yields the lock of a guest that is not paused',
    why: "only the state of the source's hypervisor keeps two instances apart",
    file: 'runner/migration/source-transfer.ts',
    find: "await guest.pause();\n    if (guest.state !== 'paused')",
    replace: "if (guest.state === 'exited')",
    foundBy: fencing,
    seed: 18,
  },
  {
    name: 'lock transfer resumes the source without a lease',
    why: 'a source that has no answer takes the guest back, although the target may have the lock',
    file: 'runner/migration/source-transfer.ts',
    find: "if (!entry.isLost) this.#reached('migration.revoking');",
    replace: `if (!entry.isLost) this.#reached('migration.revoking');
    if (!entry.isLost) await this.#transfer.guest.resume(clock.now() + timings.leaseDurationMs);`,
    foundBy: fencing,
    failingTest: {
      file: 'test/virtual/cluster/lock-transfer/ticket.test.ts',
      title: 'until the revocation is committed',
    },
  },
  {
    name: 'lock transfer without a flush',
    why: "the target's flush does not cover what the guest wrote on the source",
    file: 'storage/mirror/mirror.ts',
    find: '  checkpoint(done: () => void): void {',
    replace:
      '  checkpoint(done: () => void): void {\n    if (this.replicas.length > 0) return done();',
    foundBy: durability,
    seed: 112,
  },
  {
    name: 'disarmed HA restarts VMs',
    why: 'a VM that fails during planned work is started behind the back of the administrator',
    file: 'ha/failover/disarm.ts',
    find: 'if (disarm === null) return false;',
    replace: 'if (disarm === null || createdMs >= 0) return false;',
    foundBy: ['disarmed-starts-nothing'],
    scenario: 'protection/disarm-during-a-failover.yaml',
  },
  {
    name: 'required anti-affinity is not checked',
    why: 'a restart or a migration puts a VM beside one that it must avoid',
    file: 'ha/placement/rule-check.ts',
    find: 'if (rival !== undefined) return { vm: rival.vm.vm, label };',
    replace: 'if (rival !== undefined && !isHard) return { vm: rival.vm.vm, label };',
    foundBy: ['hard-rules-kept'],
    scenario: 'placement/separate-required-waits.yaml',
  },
  {
    name: 'Ceph take-over without a fence',
    why: 'a write of the former guest lands after its successor has started',
    file: 'runner/ceph/image-fence.ts',
    find: "if (state !== 'idle') return true;",
    replace: "if (state !== 'idle') return false;",
    foundBy: lateWrites,
    scenario: 'ceph/ceph-frozen-host-wakes-up.yaml',
  },
  {
    name: 'Ceph take-over does not wait for its fence',
    why: 'an OSD that does not know the blocklist yet accepts a write of the former guest',
    file: 'runner/ceph/image-fence.ts',
    find: 'await Promise.all(\n      names.map(',
    replace: 'void Promise.allSettled(\n      names.map(',
    foundBy: lateWrites,
    scenario: 'ceph/ceph-late-write.yaml',
  },
  {
    name: 'Ceph handover trusts a host that announces no problem',
    why: 'the first host to notice a silent placement group gives up guests that no host can start',
    file: 'ha/quarantine/cut-off-vms.ts',
    find: 'options.runner.reachesImages(images)',
    replace: 'Promise.resolve(images !== undefined)',
    foundBy: ['handover-has-a-target'],
    scenario: 'ceph/ceph-silent-placement-group.yaml',
  },
  {
    name: 'Ceph client is recorded after its guest runs',
    why: 'a successor cannot fence a client that the record does not list',
    file: 'runner/start/start.ts',
    find: 'await writers.listOpened(',
    replace: 'await guest.begin?.();\n    await writers.listOpened(',
    foundBy: lateWrites,
    scenario: 'ceph/ceph-unrecorded-client.yaml',
  },
  {
    name: 'revert keeps the layer of its snapshot',
    why: 'the guest reads what it wrote after the snapshot',
    file: 'runner/snapshots/disk-revert.ts',
    find: 'await objects.overwrite(layer, header);',
    replace: 'void header;',
    foundBy: ['no-lost-write'],
    failingTest: { file: 'test/virtual/cluster/snapshots/snapshots.test.ts', title: 'empties the' },
  },
  {
    name: 'layer is dropped without a merge',
    why: 'the writes between two snapshots are lost with the older one',
    file: 'runner/snapshots/steps.ts',
    find: 'await merge.run(this.#chains);',
    replace: '',
    foundBy: ['no-lost-write'],
    scenario: 'vm-operations/snapshots-through-failovers.yaml',
  },
  {
    name: 'a repeated disk remove counts as a purge',
    why: 'it destroys the disk whose undo the first one has promised',
    file: 'manager/data/disk/changes.ts',
    find: 'if (request.purge === true) return { purge: true };',
    replace: 'if (request.purge === true || isRemovedDisk(disk)) return { purge: true };',
    foundBy: ['undo-kept'],
    seed: 25,
  },
  {
    name: 'a change of the definition purges the items in its way',
    why: 'the removal of a snapshot destroys what the recycle bin keeps on top of it',
    file: 'model/storage/disk-items.ts',
    find: 'if (lost.length > 0) throw',
    replace: 'if (lost.length < 0) throw',
    foundBy: ['undo-kept'],
    seed: 40,
  },
  {
    name: 'a slow drain purges an item',
    why: 'a move that takes long passes for one without a place',
    file: 'storage/bin/leaving.ts',
    find: 'moves.planRequired(record, hostViews.placementHosts());',
    replace: "if (moves.planRequired(record) === null) return 'room';",
    ...ofFile('test/virtual/cluster/recycle-bin/giving-way.test.ts')('however long its move takes'),
  },
  {
    name: 'view ignores the preserved data',
    why: 'a backup has what the guest wrote while it was read',
    file: 'runner/capture/preserved-disk.ts',
    find: 'this.copied.offsetsIn(offset, end)',
    replace: 'this.copied.offsetsIn(end, end)',
    foundBy: ['copy-is-one-instant'],
    scenario: 'vm-operations/mixed-operations.yaml',
  },
  {
    name: 'backup skips a dirty chunk',
    why: 'an incremental backup has one chunk as its parent had it',
    file: 'backup/worker/disk-backup.ts',
    find: '    return dirty;',
    replace: '    return dirty.with(dirty.lastIndexOf(true), false);',
    foundBy: ['copy-is-one-instant'],
    test: 'test/e2e/mixed.test.ts',
  },
  {
    name: 'a restore forgets the origin',
    why: 'the restored VM leaves its standby and its handovers behind',
    file: 'manager/recovery/backup/restore/new-vm.ts',
    find: '...(inheritance && { origin: inheritance.origin })',
    replace: '',
    ...ofHistories,
  },
  {
    name: 'a short log of handovers is trusted',
    why: 'a site that has missed a promotion takes the release up again',
    file: 'manager/recovery/standby/promotion/plan.ts',
    find: '(last?.number ?? 0) < highest',
    replace: 'highest < 0',
    ...ofLineage('for damage'),
  },
  {
    name: 'a copied release can be taken up',
    why: 'two sites win the next number, each in its own repository',
    file: 'model/backup/handover.ts',
    find: "entry.kind === 'released' ? { ...entry, kind: 'releasedElsewhere' } : entry",
    replace: 'entry',
    ...ofLineage('in one repository only'),
  },
  {
    name: 'backups are ordered by date',
    why: 'a backup from a clock that was ahead hides the later ones',
    file: 'model/backup/lineage.ts',
    find: '(a.position?.sequence ?? -1) - (b.position?.sequence ?? -1) ||',
    replace: '',
    ...ofLineage('whatever the clock said'),
  },
  {
    name: 'guest is killed as soon as it panics',
    why: 'it would have written its dump, or rebooted by itself',
    file: 'runner/guest-events.ts',
    find: 'entry.hang.expectDump(event.isAnnounced);',
    replace: "killUnable(teardown, entry, 'halted', 'it has panicked');",
    foundBy: ['spares-healthy-guests'],
    seed: 2,
  },
  {
    name: 'guest is not excused while it is stalled',
    why: 'a slow freeze hook gets its guest killed',
    file: 'ports/hypervisor/stalls.ts',
    find: 'this.#held.add(stall);',
    replace: '',
    foundBy: ['ends-only-hung'],
    seed: 19,
  },
  {
    name: 'live restore forgets the gaps of a migrated or moved disk',
    why: 'the guest reads zeros where nothing has been copied yet',
    file: 'storage/export/data-plane.ts',
    find: 'const member = over(disk, backing);\n          member',
    replace: 'const member = over(disk, { ...backing, gaps: undefined });\n          member',
    foundBy: ['no-lost-write'],
    failingTest: {
      file: 'test/virtual/cluster/live-restore/operations.test.ts',
      title: 'migrates',
    },
  },
  {
    name: 'live restore keeps its last gaps after the merge',
    why: 'reads go to a backup that is older than the disk, or no longer served',
    file: 'storage/export/disk-gaps.ts',
    find: 'this.#source = source;\n    if (source === undefined) this.#connected?.close();',
    replace: 'this.#source = source ?? this.#source;',
    foundBy: ['no-lost-write'],
    failingTest: {
      file: 'test/virtual/cluster/live-restore/faults.test.ts',
      title: 'writes when the rest',
    },
  },
  {
    name: 'changed card loses its firewall',
    why: "a change of a card's model opens all its ports",
    file: 'manager/network/cards/merged-card.ts',
    find: 'securityOf(present as CardSecurity),',
    replace: 'securityOf({ ...present, firewall: undefined } as CardSecurity),',
    ...ofSettings,
  },
  {
    name: 'null card of a running VM',
    why: 'a first card that is pending breaks the status of all hosts',
    file: 'manager/diagnosis/warnings/duplicates.ts',
    find: 'identityOf(active, id)',
    replace:
      'identityOf({ ...spec, ...Object.fromEntries(pending.map((it) => [it.field, it.active])) }, id)',
    ...ofSettings,
  },
  {
    name: 'cards are matched by position',
    why: "deleting one card's entry unplugs another card",
    file: 'model/vm/device-labels/cards.ts',
    find: 'entries.map(() => undefined);',
    replace: 'entries.map((_, index) => cards[index]);',
    foundBy: [],
    failingTest: {
      file: 'test/machine/declarative/plans.property.test.ts',
      title: 'changes what its plans show',
    },
  },
];
