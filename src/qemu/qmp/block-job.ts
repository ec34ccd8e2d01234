// What block copies, merges and captures share: following one of QEMU's block jobs, and cleaning up after it.

import { HoldfastError } from '../../model/errors.ts';
import { type Clock, pause } from '../../ports/clock.ts';
import { guestFailed } from '../run-files.ts';
import { ifRefused, type QmpClient, type QmpObject, textOf } from './qmp.ts';
import { blockNodes } from './queries.ts';

const pollMs = 5;
/** For the commands that flush a disk, and for a job to reach its next state. */
export const stepTimeoutMs = 20_000;

export interface JobName {
  readonly id: string;
  /** Names the job in messages, such as "the merge". */
  readonly what: string;
}

export async function findJob(qmp: QmpClient, id: string, timeoutMs?: number) {
  const jobs = (await qmp.execute('query-jobs', {}, timeoutMs)) as readonly QmpObject[];
  return jobs.find((job) => job['id'] === id);
}

const isPaused = (job: QmpObject): boolean =>
  job['status'] === 'paused' || job['status'] === 'standby';

/** Rejects if the job has failed or ended, or has paused itself after an error. `what` names it, such as "the merge". */
export async function healthyJob(qmp: QmpClient, id: string, what: string): Promise<QmpObject> {
  const job = await findJob(qmp, id);
  if (job === undefined || job['error'] !== undefined || job['status'] === 'concluded') {
    throw guestFailed(`${what} has failed: ${textOf(job?.['error'], 'QEMU has ended it')}`);
  }
  if (!isPaused(job)) return job;
  const jobs = (await qmp.execute('query-block-jobs')) as readonly QmpObject[];
  const status = jobs.find(({ device }) => device === id)?.['io-status'];
  if (status === 'ok') return job;
  const error = status === 'nospace' ? 'No space left on device' : 'Input/output error';
  throw guestFailed(`${what} has failed: ${error}`);
}

export async function awaitStep(clock: Clock, what: string, isDone: () => Promise<boolean>) {
  const giveUpAtMs = clock.now() + stepTimeoutMs;
  while (!(await isDone())) {
    if (clock.now() > giveUpAtMs) throw new HoldfastError('timeout', `${what} does not end`);
    await pause(clock, pollMs);
  }
}

/** Resolves when there is no such job. Only a job that is `pending` can be finalised; any other is cancelled. */
export async function endJob(
  qmp: () => QmpClient,
  clock: Clock,
  id: string,
  what: string,
  how: 'finalize' | 'cancel',
): Promise<void> {
  await awaitStep(clock, what, async () => {
    const status = (await findJob(qmp(), id))?.['status'];
    if (status === undefined) return true;
    const ending = how === 'finalize' && status === 'pending' ? 'job-finalize' : 'job-cancel';
    const command = status === 'concluded' ? 'job-dismiss' : ending;
    await qmp().execute(command, { id }, stepTimeoutMs).catch(ifRefused);
    return false;
  });
}

/** Stops the guest's processors beside a mirror job, which must not run meanwhile: see the defect `job-pause`. The job stays
 * paused until it is resumed or cancelled. It may have failed, or be paused already. */
export async function stopBesideJob(
  qmp: () => QmpClient,
  clock: Clock,
  { id, what }: JobName,
): Promise<void> {
  await qmp().execute('job-pause', { id }, stepTimeoutMs).catch(ifRefused);
  await awaitStep(clock, what, async () => {
    const status = (await findJob(qmp(), id))?.['status'];
    return status !== 'running' && status !== 'ready';
  });
  await qmp().execute('stop', {}, stepTimeoutMs);
}

/** Stops the guest's processors, and lets the job go on. */
export async function holdForJob(qmp: () => QmpClient, clock: Clock, job: JobName): Promise<void> {
  await stopBesideJob(qmp, clock, job);
  // Resuming forgets an error, and a flush that has failed once proves nothing when it is repeated.
  await healthyJob(qmp(), job.id, job.what);
  await qmp().execute('job-resume', { id: job.id }, stepTimeoutMs);
}

/** Leaves a guest alone that has stopped for another reason, such as a panic. */
export async function continueGuest(qmp: QmpClient, timeoutMs?: number): Promise<void> {
  const { status } = (await qmp.execute('query-status', {}, timeoutMs)) as QmpObject;
  // A reset turns `paused` into `prelaunch`.
  if (status === 'paused' || status === 'prelaunch') await qmp.execute('cont');
}

export async function closeNode(qmp: QmpClient, node: string): Promise<void> {
  if (!(await blockNodes(qmp)).has(node)) return;
  await qmp.execute('blockdev-del', { 'node-name': node }, stepTimeoutMs).catch(ifRefused);
}
