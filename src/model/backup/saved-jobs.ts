// A backup keeps the jobs that covered its VM, under the key `backupJobs` of its definition.

import type { JsonValue } from '../json.ts';
import { labelRule } from '../names.ts';
import { jobLimits, type StoredJob } from './job.ts';

export interface SavedJob {
  readonly name: string;
  /** The counter of the job's setting, which orders what several backups say of one job. */
  readonly version: number;
  readonly repositoryId: string;
  /** The body of the request that sets the job. Whoever reads it must check it. */
  readonly request: unknown;
}

export function savedJobOf(name: string, job: StoredJob, version: number): SavedJob {
  const { settings, repositoryId, tag, project, exclude, parallel, retries } = job;
  const selection = { ...(tag && { tag }), ...(project && { project }), exclude };
  return { name, version, repositoryId, request: { ...settings, ...selection, parallel, retries } };
}

/** Adds the jobs of an untrusted definition to `jobs`, which keeps the newest version of each name. */
export function collectJobs(jobs: Map<string, SavedJob>, definition: JsonValue): void {
  const { backupJobs }: Record<string, unknown> = Object(definition);
  for (const job of Array.isArray(backupJobs) ? backupJobs.filter(isSavedJob) : []) {
    const known = jobs.get(job.name);
    if (known ? known.version < job.version : jobs.size < jobLimits.maxJobs)
      jobs.set(job.name, job);
  }
}

function isSavedJob(value: unknown): value is SavedJob {
  const { name, version, repositoryId }: Record<string, unknown> = Object(value);
  return (
    typeof name === 'string' &&
    labelRule.allows(name) &&
    Number.isSafeInteger(version) &&
    typeof repositoryId === 'string'
  );
}
