// When the chooser may place a thin disk by its data. test/virtual/cluster/repair/places.test.ts has each reason in a cluster.

import { expect, it } from 'vitest';
import * as records from '../../../test/support/records.ts';
import { sitesOf } from '../../../test/support/sites.ts';
import { blueprint } from '../placement/placement.ts';
import { ifRoom, placeSuccessor } from './successor.ts';

const GiB = 2 ** 30;
const policy = { failuresToTolerate: 1, stripes: 1 };
const sitesByHost = { h1: 'a', h2: 'a', h3: 'b' };
/** Each host has two devices, of which none has room for the disk's size. */
const hosts = Object.entries(sitesByHost).map(([host, site]) => {
  const space = { totalBytes: 100 * GiB, freeBytes: 20 * GiB, overcommit: { ratio: 2 } };
  const devices = [0, 1].map((at) => ({ ...space, store: `${host}/${at}`, class: 'large' }));
  return { ...devices[0], host, site, kind: 'full', devices };
});
const layout = blueprint('disk', policy, 50 * GiB, hosts.slice(0, 2));
const record = records.disk(1, { policy, sizeBytes: 50 * GiB, blueprint: layout });
const optional = ['slow', 'sites', 'locality'];
const required = ['rebuild', 'evacuation', 'drain', 'policy', 'filling', 'twin'];

function goingByData({ needsFullSize = false, obstacle = null, disk = record }) {
  const view = {
    sites: sitesOf(sitesByHost),
    obstacles: { of: () => obstacle },
  };
  const { stripes } = layout.mirrors[0];
  return [...required, ...optional, 'partial'].filter(
    (reason) =>
      ifRoom(() => placeSuccessor(view, hosts, disk, { reason, stripes, needsFullSize }))?.record
        .overcommitted,
  );
}

it('places every whole replica by its data if its size fits nowhere', () => {
  expect(goingByData({})).toEqual([...required, ...optional]);
});

it('does so only for a rebuild if the copy needs its full size', () => {
  expect(goingByData({ needsFullSize: true })).toEqual(['rebuild']);
});

it('does not try an optional move again whose data has not fitted', () => {
  expect(goingByData({ obstacle: { isSpace: true } })).toEqual(required);
  const disk = { ...record, overcommitted: true };
  expect(goingByData({ obstacle: { isSpace: true }, disk })).toEqual(required);
});
