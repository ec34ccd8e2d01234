// Gossip of the cluster's member list. Every host keeps its own durable list, and hosts merge each other's lists when
// they connect and after each change, so that a host which joined through one of them is soon known to all.
//
// The sender's level report travels as the payload of its list. A report is thus never seen without the members that
// its sender knew.

import { parseAddress } from '../model/address.ts';
import type { CaMarks } from '../model/ca-rotation.ts';
import { HoldfastError } from '../model/errors.ts';
import type { HostKind } from '../model/host.ts';
import type { HostId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { Peer } from '../peer/peer.ts';
import { typedPeer } from '../peer/typed-peer.ts';
import type { Log } from '../ports/log.ts';
import type { MemberMessages } from './messages.ts';

export interface Member extends CaMarks {
  readonly name: HostId;
  readonly kind: HostKind;
  readonly storageAddress: string;
  readonly haAddress: string;
  /** The host's failure domain, such as a building or a room. */
  readonly site?: string;
  /** Counts the hosts that have had this name; absent: 1. */
  readonly installation?: number;
}

/** The durable list. */
export interface MemberList {
  list(): readonly Member[];
  /** Removed members, with the addresses where they may reappear. They must learn of their removal before they run the
   * VMs that were written off with them. */
  removed(): readonly Member[];
  /** The list as it is sent to other hosts, including removed members. */
  all(): JsonValue;
  /** Whether the host was a member and was removed. False for a host that is not known here yet. */
  isRemoved(name: HostId): boolean;
  /** Whether no host could ever join again without this one. */
  isLastIssuer(name: HostId): boolean;
  /** Removes the present installation of a host permanently. Resolves when the removal is durable here. */
  remove(name: HostId): Promise<void>;
  /** Merges another host's list; returns true if anything was new. The result takes effect at once, and is written to
   * disk in the background. Throws `bad-request` for an invalid list. */
  merge(list: JsonValue, from: HostId): boolean;
}

export interface MemberGossip {
  /** Sends this host's list to all connected hosts. */
  broadcast(): void;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Exchanges the lists over one network; calls `onChange` after this host's list has changed. */
export function gossipMembers(options: {
  readonly peer: Peer;
  readonly members: MemberList;
  readonly log: Log;
  readonly onChange: () => void;
  /** This host's level report. */
  readonly report: () => JsonValue;
  /** Called after the host's list was merged. */
  readonly onReport: (from: HostId, report: JsonValue) => void;
}): MemberGossip {
  const { members, log } = options;
  const peer = typedPeer<MemberMessages>(options.peer);

  function send(host: HostId): void {
    const report = encoder.encode(JSON.stringify(options.report()));
    peer.send(host, 'cluster.members', members.all(), report);
  }

  function broadcast(): void {
    for (const host of peer.connected()) {
      if (host !== peer.self) send(host);
    }
  }

  function receive(from: HostId, body: JsonValue, payload: Uint8Array): void {
    let isChanged: boolean;
    try {
      isChanged = members.merge(body, from);
    } catch (error) {
      log.warn(`rejected the member list of ${from}: ${String(error)}`);
      return;
    }
    if (isChanged) {
      log.info(`learned of new hosts from ${from}: now ${members.list().length}`);
      options.onChange();
      broadcast();
    }
    options.onReport(from, JSON.parse(decoder.decode(payload)) as JsonValue);
  }

  peer.on('cluster.members', receive);
  peer.onSession((host, up) => {
    if (up) send(host);
  });
  return { broadcast };
}

export function memberNamed(members: Pick<MemberList, 'list'>, name: string): Member | undefined {
  return members.list().find((one) => one.name === name);
}

/** Throws `unknown-host`. */
export function requireMember(members: MemberList, name: string): HostId {
  const member = memberNamed(members, name);
  if (member !== undefined) return member.name;
  throw new HoldfastError('unknown-host', `The cluster has no host ${name}`);
}

/** Null if the host is not a member. */
export function installationOf(members: Pick<MemberList, 'list'>, name: string): number | null {
  const member = memberNamed(members, name);
  return member === undefined ? null : (member.installation ?? 1);
}

export function formerHosts(members: MemberList): HostId[] {
  const successors = members.list().filter(({ installation = 1 }) => installation > 1);
  return [...new Set([...members.removed(), ...successors].map(({ name }) => name))].sort();
}

export function memberAt(members: MemberList, ip: string): HostId | undefined {
  const isAt = (address: string): boolean => parseAddress(address)?.host === ip;
  return members.list().find((one) => isAt(one.haAddress) || isAt(one.storageAddress))?.name;
}
