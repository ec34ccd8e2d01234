// Hosts and their devices, for status output and for placement. Each answer is built on request from the hosts' last
// heartbeats and from the usage that the directory implies.

import { mainDeviceName } from '../../model/device.ts';
import type { GraceReport } from '../../model/ha/keeper.ts';
import type { HostId, StoreId } from '../../model/ids.ts';
import type { Relief } from '../../model/monitoring/device-space.ts';
import type { Component } from '../../model/record.ts';
import type { DeviceView, StorageHostView } from '../api/inventory.ts';
import { defaultThresholds, type Fullness, fullnessOf } from '../devices/fullness.ts';
import {
  classOf,
  type DeviceReport,
  devicesOf,
  deviceWith,
  nameOf,
  type StoreReport,
} from '../devices/report.ts';
import type { StoreReachable } from '../directory/accessibility.ts';
import type { Usage } from '../directory/usage.ts';
import type { Heartbeats } from '../lock/heartbeat.ts';
import type { Exclusions } from '../placement/exclusions.ts';
import type { PlacementDevice, PlacementHost } from '../placement/placement.ts';
import type { SpaceOf } from '../placement/refit.ts';
import { noSite, type SiteMap, type Sites } from '../placement/sites.ts';

export type StoreMember = Pick<PlacementHost, 'host' | 'kind' | 'site' | 'maintenance'>;

/** A store is reachable if its host answers and reports it as a working device. */
export function storeReachability(heartbeats: Heartbeats): StoreReachable {
  return (host, store) => {
    const last = heartbeats.lastFrom(host);
    return (
      last !== null &&
      heartbeats.isReachable(host) &&
      deviceWith(last.store, store)?.problem === null
    );
  };
}

/** Like `storeReachability`, but for salvage, which also reads a device that takes no writes. */
export function storeReadability(heartbeats: Heartbeats): StoreReachable {
  return (host, store) => {
    const last = heartbeats.isReachable(host) ? heartbeats.lastFrom(host) : null;
    const device = last === null ? null : deviceWith(last.store, store);
    return device?.problem === null || device?.isReadable === true;
  };
}

export class HostViews {
  readonly #heartbeats: Heartbeats;
  readonly #usage: Usage;
  readonly #members: (only?: HostId) => readonly StoreMember[];
  readonly #isDrained: (store: StoreId) => boolean;
  readonly #exclusions: Exclusions;
  readonly #sites: Sites;

  constructor(
    heartbeats: Heartbeats,
    usage: Usage,
    members: (only?: HostId) => readonly StoreMember[],
    isDrained: (store: StoreId) => boolean,
    exclusions: Exclusions,
    sites: Sites,
  ) {
    this.#sites = sites;
    this.#exclusions = exclusions;
    this.#isDrained = isDrained;
    this.#heartbeats = heartbeats;
    this.#usage = usage;
    this.#members = members;
  }

  hosts(): StorageHostView[] {
    return this.#members().map((member) => this.#host(member));
  }

  /** The hosts whose daemon is silent while their keeper has the voters wait. The shortest time counts, because a voter
   * that has restarted knows only a part of the wait. */
  graces(): Map<HostId, GraceReport> {
    const reports = this.#members().flatMap(({ host: voter }): readonly GraceReport[] => {
      const store = this.#heartbeats.lastFrom(voter)?.store;
      return this.#heartbeats.isReachable(voter) ? (store?.graces ?? []) : [];
    });
    reports.sort((a, b) => b.leftMs - a.leftMs);
    return new Map(reports.map((report) => [report.host, report]));
  }

  /** Hosts on which objects could be placed now. A caller that runs for each disk names the `only` host that it needs,
   * because a large cluster has hundreds of devices. */
  placementHosts(only?: HostId): PlacementHost[] {
    return this.reportedHosts(only).filter(({ host }) => this.#heartbeats.isReachable(host));
  }

  /** Also those that are unreachable, as they last reported. */
  reportedHosts(only?: HostId): PlacementHost[] {
    const exclusions = this.#exclusions;
    const isLeftOut = (store: StoreId, device: DeviceReport) =>
      exclusions.bars(device) || this.#isDrained(store);
    const sites = this.#sites.map();
    return this.#members(only)
      .filter(({ host }) => !exclusions.bars(this.#heartbeats.lastFrom(host)?.store))
      .flatMap((member) => this.#placementHost(member, sites, isLeftOut) ?? []);
  }

  /** The reachable hosts with their drained and excluded devices too, for the replicas that are still there. */
  workingHosts(): PlacementHost[] {
    const sites = this.#sites.map();
    return this.#members()
      .filter(({ host }) => this.#heartbeats.isReachable(host))
      .flatMap((member) => this.#placementHost(member, sites, () => false) ?? []);
  }

  /** How replicas could leave a device that runs out of space, as its host has last reported it. */
  reliefOf({ host, store }: Pick<Component, 'host' | 'store'>): Relief {
    const report = this.#heartbeats.lastFrom(host)?.store;
    return (report && deviceWith(report, store)?.usage?.relief) ?? null;
  }

  /** The space of a working device, as its host has last reported it. */
  readonly spaceOf: SpaceOf = ({ host, store }) => {
    const report = this.#heartbeats.lastFrom(host)?.store;
    const device = report === undefined ? null : deviceWith(report, store);
    if (device === null || device.problem !== null) return null;
    const { fullAtPercent } = report?.thresholds ?? defaultThresholds;
    return { ...spaceOn(device), fullAtPercent };
  };

  #host({ host, site = null }: StoreMember): StorageHostView {
    const last = this.#heartbeats.lastFrom(host);
    const report = last?.store;
    const devices =
      report === undefined ? [] : devicesOf(report).map((one) => this.#device(one, report));
    const problem = report?.problem ?? null;
    const sum = (of: (device: DeviceView) => number) =>
      devices.reduce((total, device) => total + of(device), 0);
    return {
      host,
      reachable: this.#heartbeats.isReachable(host),
      incarnation: last?.incarnation ?? null,
      faults: report?.hostFaults ?? {},
      ...(report?.foundReplicas ? { foundReplicas: report.foundReplicas } : {}),
      ...(report?.systemDriveRelief && { systemDriveRelief: report.systemDriveRelief }),
      store: report === undefined ? 'unknown' : problem === null ? 'ok' : 'failed',
      ...(problem === null ? {} : { problem }),
      site,
      fill: hostFullness(devices),
      totalBytes: sum(({ totalBytes }) => totalBytes),
      freeBytes: sum(({ freeBytes }) => freeBytes),
      components: sum(({ components }) => components),
      devices,
    };
  }

  #device(device: DeviceReport, report: StoreReport): DeviceView {
    const { components, votes } = this.#usage.of(device.id);
    const kept = this.#usage.retiredOn(device.id) + this.#usage.partialsOn(device.id);
    const awaited = device.problem === null ? kept : 0;
    const isDrained = device.id !== null && this.#isDrained(device.id);
    return {
      store: device.id,
      name: nameOf(device),
      class: classOf(device),
      problem: device.problem,
      totalBytes: device.totalBytes,
      freeBytes: device.freeBytes,
      fill: fullnessOf(device, report.thresholds),
      forecast: device.forecast ?? null,
      usage: device.usage ?? null,
      scrub: device.scrub ?? null,
      latencyMs: device.latencyMs ?? null,
      probeMs: device.probeMs ?? null,
      slow: device.slow !== undefined,
      drain: !isDrained ? null : components + awaited > 0 ? 'draining' : 'drained',
      encryption: device.encryption ?? 'unknown',
      excluded: device.id !== null && this.#exclusions.now.stores.has(device.id),
      components,
      votes,
      provisionedBytes: this.#usage.of(device.id).placedBytes,
      ...(device.retiredBytes !== undefined && { retiredBytes: device.retiredBytes }),
      overcommitRatio: overcommitOn(device, report).overcommit?.ratio ?? null,
    };
  }

  #placementHost(
    { host, kind, maintenance }: StoreMember,
    sites: SiteMap,
    isLeftOut: (store: StoreId, device: DeviceReport) => boolean,
  ): PlacementHost | null {
    const store = this.#heartbeats.lastFrom(host)?.store;
    if (store === undefined || store.id === null || store.problem !== null) return null;
    const { fullAtPercent } = store.thresholds ?? defaultThresholds;
    const devices: PlacementDevice[] = [];
    for (const device of devicesOf(store)) {
      const { id, problem } = device;
      if (id !== null && problem === null && !isLeftOut(id, device))
        devices.push(this.#placementDevice(id, device, store));
    }
    const site = sites.of(host);
    const what = {
      host,
      kind,
      site,
      prevails: site === sites.prevailing,
      ...(sites.isNamed && site === noSite && { lacksSite: true }),
      store: store.id,
      fullAtPercent,
      hasDataDevices: devicesOf(store).length > 1,
      ...(maintenance === undefined ? {} : { maintenance }),
    };
    return Object.assign(what, this.#usage.of(store.id), spaceOn(store), { devices });
  }

  /** One literal, because spreading several objects into one takes ten times as long. */
  #placementDevice(id: StoreId, device: DeviceReport, report: StoreReport): PlacementDevice {
    const { placedBytes, components } = this.#usage.of(id);
    const { freeBytes, totalBytes, awaitedBytes = 0 } = device;
    const plain = {
      store: id,
      name: nameOf(device),
      class: classOf(device),
      fullAtPercent: (report.thresholds ?? defaultThresholds).fullAtPercent,
      placedBytes,
      components,
      awaitedBytes,
      freeBytes,
      totalBytes,
    };
    const avoided = device.slow === undefined ? null : { isAvoided: true, isSlow: true };
    return Object.assign(plain, avoided, overcommitOn(device, report));
  }
}

/** `full` if all devices of the host are, `nearFull` if any is no longer `ok`. */
function hostFullness(devices: readonly DeviceView[]): Fullness {
  const used = devices.filter(({ problem, name }) => problem === null || name === mainDeviceName);
  if (used.length > 0 && used.every(({ fill }) => fill === 'full')) return 'full';
  return used.every(({ fill }) => fill === 'ok') ? 'ok' : 'nearFull';
}

function overcommitOn(
  device: DeviceReport,
  { thresholds }: StoreReport,
): Pick<PlacementDevice, 'overcommit' | 'isCapped'> {
  if (device.isCapped === true) return { isCapped: true };
  const overcommit = thresholds?.overcommit;
  return overcommit === undefined ? {} : { overcommit };
}

function spaceOn({ freeBytes, totalBytes, awaitedBytes = 0 }: DeviceReport) {
  return { freeBytes, totalBytes, awaitedBytes };
}
