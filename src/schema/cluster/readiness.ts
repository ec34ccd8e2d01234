// The schema of what the next failure would cost, and of when the cluster is ready for it.

import { Type } from 'typebox';
import { failureCosts, repairWaitReasons, siteRiskReasons } from '../../model/redundancy.ts';
import {
  boolean,
  closed,
  field,
  type Infer,
  integer,
  integerOrNull,
  nullable,
  objects,
  optional,
  text,
  textOrNull,
  texts,
} from '../common.ts';

const SiteReadinessSchema = closed({
  survivesAny: boolean(
    'The mirrored VMs, the images, the cluster address and the CA key would be accessible after the loss of any one site. Memory is not judged.',
  ),
  text: text('The same in words. The wording may change between releases.'),
  prevailing: textOrNull('Of only two sites, the one that gets the majority of the votes.'),
  hostsWithoutSite: texts('The full hosts that have no site. They may fail with any.'),
  risks: objects('What would not survive, by site and reason.', {
    site: textOrNull('Null for a witness without a site, and for the full hosts without one.'),
    hosts: texts('The hosts of the site.'),
    reason: field(
      Type.Enum([...siteRiskReasons]),
      '`degraded`: hosts are away, or replicas out of date. `space`, `hosts`: the other sites lack them. `pinned`: a user chose the hosts. `noSite`: hosts have no site. `moving`: a move is due. `twoSites`: this site has the majority. `caKey`: it has every copy of the CA key.',
    ),
    vms: integer('The number of VMs and templates.'),
    names: texts('The first 20 of them.'),
    others: texts('The first 20 other records: `image:NAME` and `cluster:address`.'),
    text: text('The same as a clause.'),
  }),
});
export type SiteReadiness = Infer<typeof SiteReadinessSchema>;

export const ReadinessSchema = closed({
  isReady: boolean(
    'No loss of one host, witness or device would stop a VM or take its data, and HA could restart the protected VMs.',
  ),
  text: text('The same in words, with the remedies. The wording may change between releases.'),
  secondsLeft: integerOrNull(
    'Estimated time until the remedies are done; 0 if the cluster is ready. Null if that is unknown, as before a rebuild has begun.',
  ),
  vms: field(
    closed({
      lost: integer('VMs of which a failure could lose data.'),
      unavailable: integer(
        'Other VMs, whose data it could put out of reach until an absent host returns.',
      ),
      stopped: integer('Other VMs, which it could stop by taking the majority of their votes.'),
      inaccessible: integer('VMs that are inaccessible already.'),
      unmirrored: integer(
        'VMs with an object whose policy tolerates no failure. Such objects count in `risks`, and not in the other numbers here.',
      ),
    }),
    'Numbers of VMs.',
  ),
  risks: objects('The first 100 failures that would cost something, the worst first.', {
    kind: field(Type.Enum(['host', 'witness', 'device']), 'What would fail.'),
    host: text('The host, or the host of the device.'),
    device: textOrNull('The device. The members of projects get no risks of devices.'),
    cost: field(Type.Enum([...failureCosts]), 'What it would do to the VMs, as in `vms`.'),
    vms: integer('Their number.'),
    off: integer('How many of them are off, which what-if leaves out.'),
    names: texts('The first 20 of them.'),
    awaited: texts('For `unavailable`: the hosts that would have to return.'),
    text: text('The same as a clause.'),
  }),
  moreRisks: integer('The number of risks that are not listed.'),
  remedies: objects('What the cluster does for the VMs at risk.', {
    of: field(
      Type.Enum(['copies', 'twins', 'votes']),
      'What they lack. A twin is a second copy on the same host.',
    ),
    waitsFor: field(nullable(Type.Enum([...repairWaitReasons])), 'Null: the copy is running.'),
    vms: integer('Their number.'),
    seconds: integerOrNull(
      'For `delay`, the time until it is over. For a running copy, its estimated time left.',
    ),
    text: text('The same as a clause.'),
  }),
  sites: optional(
    SiteReadinessSchema,
    'What the loss of a site would cost; absent with fewer than two sites. It does not affect `isReady`.',
  ),
});
export type Readiness = Infer<typeof ReadinessSchema>;
