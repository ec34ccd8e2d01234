// PostgreSQL and pgbench in the Debian guest, and what the lab's client learns from them through SSH.

import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import type { bridgedLab } from '../../e2e/support/bridged-lab.ts';
import { patiently, sshCommand } from '../../e2e/support/debian-guest.ts';

export type Lab = Awaited<ReturnType<typeof bridgedLab>>;
export type Pgbench = ReturnType<typeof startPgbench>;

export const image = fileURLToPath(
  new URL('../../../build/debian-postgres/debian.qcow2', import.meta.url),
);
export const quickly = { ...patiently, interval: 100 };
export const dataFolder = '/var/lib/postgresql';

/** pgbench's own transaction. After its commit the server sends a notice with its number, which pgbench prints at once;
 * pgbench's log is buffered, and would lack the last commits. */
const transaction = String.raw`
\set aid random(1, 100000 * :scale)
\set bid random(1, :scale)
\set tid random(1, 10 * :scale)
\set delta random(-5000, 5000)
BEGIN;
UPDATE pgbench_accounts SET abalance = abalance + :delta WHERE aid = :aid;
SELECT abalance FROM pgbench_accounts WHERE aid = :aid;
UPDATE pgbench_tellers SET tbalance = tbalance + :delta WHERE tid = :tid;
UPDATE pgbench_branches SET bbalance = bbalance + :delta WHERE bid = :bid;
INSERT INTO pgbench_history (tid, bid, aid, delta, mtime) VALUES (:tid, :bid, :aid, :delta, now()) RETURNING id \gset
END;
DO 'BEGIN RAISE NOTICE ''committed %'', :id; END';
`;

/** Writes a block durably and reads it, past the guest's cache, and prints how long the slower of the two took. */
const probe = `
import mmap, os, time
file = os.open("${dataFolder}/probe", os.O_RDWR | os.O_CREAT | os.O_DIRECT | os.O_DSYNC)
block = mmap.mmap(-1, 4096)
def timed(call):
    began = time.monotonic()
    call(file, [block], 0)
    return time.monotonic() - began
while True:
    print("waited", round(1000 * max(timed(os.pwritev), timed(os.preadv))), flush=True)
    time.sleep(0.05)
`;

/** Puts a database with checksums on the second disk. The file system's tables are left unwritten, so the disk stays thin. */
export const setUp = (scale: number): string => `set -e
sudo mkfs.ext4 -q -T largefile4 -J size=64 -E lazy_itable_init=1,nodiscard /dev/vdb
echo '/dev/vdb ${dataFolder} ext4 noinit_itable 0 0' | sudo tee -a /etc/fstab
sudo mount ${dataFolder}
sudo chown postgres: ${dataFolder}
sudo pg_createcluster $(ls /usr/lib/postgresql) main -o jit=off -o ssl=off -- --data-checksums
sudo systemctl daemon-reload
sudo pg_ctlcluster $(ls /usr/lib/postgresql) main start
cd /
sudo -u postgres pgbench --initialize --init-steps=dtGp --scale=${scale} 2>&1
sudo -u postgres psql -c 'ALTER TABLE pgbench_history ADD id bigserial PRIMARY KEY'
sudo tee /etc/transaction.sql <<'EOF'${transaction}EOF
sudo tee /etc/probe.py <<'EOF'${probe}EOF
sync`;

/** Empties the caches of PostgreSQL and of the guest, so that a check reads the disk. It also ends pgbench. */
export const restartCold = `set -e
sudo pg_ctlcluster $(ls /usr/lib/postgresql) main stop
sync
echo 3 | sudo tee /proc/sys/vm/drop_caches
sudo pg_ctlcluster $(ls /usr/lib/postgresql) main start`;

export const ssh = (lab: Lab, script: string, checking = 'yes'): Promise<string> =>
  lab.onClient(...sshCommand(lab.folder, checking, script));
const asPostgres = (command: string): string => `cd / && sudo -u postgres ${command}`;
export const query = (sql: string): string => asPostgres(`psql -At -c '${sql}'`);

/** Runs a command in the guest, and collects the numbers that it prints after `word`. */
function follow(lab: Lab, command: string, word: string) {
  const session = lab.spawnOnClient(...sshCommand(lab.folder, 'yes', `${command} 2>&1`));
  const closed = once(session, 'close');
  const numbers: number[] = [];
  const others: string[] = [];
  createInterface(session.stdout).on('line', (line) => {
    const [, number] = line.match(`${word} (\\d+)$`) ?? [];
    if (number === undefined) others.push(line);
    else numbers.push(Number(number));
  });
  return {
    numbers,
    /** Null while it runs without an error. */
    problem: (): string | null =>
      session.exitCode === null && !/error|abort/i.test(others.join()) ? null : others.join('\n'),
    async end(): Promise<void> {
      session.kill('SIGKILL');
      await closed;
    },
  };
}

/** Its numbers are the ids of committed transactions in pgbench_history. */
export const startPgbench = (lab: Lab, scale: number) =>
  follow(
    lab,
    asPostgres(
      `pgbench --no-vacuum --client=4 --time=86400 --scale=${scale} --file=/etc/transaction.sql`,
    ),
    'committed',
  );

/** Its numbers are waits for I/O in milliseconds. */
export const startProbe = (lab: Lab) => follow(lab, 'sudo python3 -IS /etc/probe.py', 'waited');

export async function expectCommits({ numbers, problem }: Pgbench, count = 200): Promise<void> {
  const goal = numbers.length + count;
  await expect.poll(() => problem() !== null || numbers.length >= goal, quickly).toBe(true);
  expect(problem()).toBeNull();
}

export async function expectIntact(lab: Lab, committed: readonly number[]): Promise<void> {
  const found = new Set(
    (await ssh(lab, query('SELECT id FROM pgbench_history'))).split('\n').map(Number),
  );
  expect(committed.filter((id) => !found.has(id))).toEqual([]);
  const totals = [
    'delta) FROM pgbench_history',
    'abalance) FROM pgbench_accounts',
    'tbalance) FROM pgbench_tellers',
    'bbalance) FROM pgbench_branches',
  ];
  const sums = await ssh(lab, query(totals.map((rest) => `SELECT sum(${rest}`).join(' UNION ')));
  expect(sums, 'the four sums are one number').toMatch(/^-?\d+\n$/);
  const amcheck =
    '$(ls /usr/lib/postgresql/*/bin/pg_amcheck) --install-missing --heapallindexed --parent-check';
  expect(await ssh(lab, asPostgres(`${amcheck} postgres 2>&1`))).toBe('');
}
