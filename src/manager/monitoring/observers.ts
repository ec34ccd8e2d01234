// The parts of the manager that watch the cluster, and tell people and programs about it.

import type { Capacity } from '../cluster/capacity/capacity.ts';
import { watchCutOffGuests } from '../cluster/history/availability/cut-off-watch.ts';
import { reportGraces } from '../cluster/history/grace-events.ts';
import type { ClusterHistory } from '../cluster/history/history.ts';
import { reportInterruptedTasks } from '../cluster/history/interrupted-tasks.ts';
import { loggingAs } from '../context/host.ts';
import { ProblemAnnouncer } from '../diagnosis/health/announcer.ts';
import { ClusterHealth } from '../diagnosis/health/health.ts';
import { createExplainer } from '../diagnosis/why/explainer.ts';
import { createHostDetails } from '../hosts/host-details.ts';
import type { ManagerContext } from '../shared-context.ts';
import { EmailNotifications } from './email/email-notifications.ts';
import { HostMonitoring } from './monitoring.ts';
import { Webhooks } from './webhooks.ts';

export function createObservers(
  context: ManagerContext,
  capacity: Capacity,
  history: ClusterHistory,
) {
  const health = new ClusterHealth(context, capacity, history);
  const problems = () => health.problems();
  new ProblemAnnouncer(loggingAs(context, 'manager'), problems).start();
  watchCutOffGuests(context);
  reportGraces(context);
  reportInterruptedTasks(context, history);
  return {
    health,
    hostDetails: createHostDetails(context, health),
    why: createExplainer(context, health),
    monitoring: new HostMonitoring(context, capacity),
    webhooks: new Webhooks(loggingAs(context, 'webhooks')),
    email: new EmailNotifications(loggingAs(context, 'email'), problems),
  };
}
