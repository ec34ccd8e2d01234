// The kinds of resource, by their name in a configuration.

import { imageResource } from './image.ts';
import { jobResource } from './job.ts';
import { policyResource } from './policy.ts';
import { projectResource } from './project.ts';
import type { Resource } from './resource.ts';
import { scheduleResource } from './schedule.ts';
import { vmResource } from './vm/vm.ts';

export const resources: Readonly<Record<string, Resource>> = {
  holdfast_vm: vmResource,
  holdfast_image: imageResource,
  holdfast_storage_policy: policyResource,
  holdfast_backup_schedule: scheduleResource,
  holdfast_backup_job: jobResource,
  holdfast_project: projectResource,
};
