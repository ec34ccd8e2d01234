// Who belongs to the cluster. Every host keeps its own durable list; hosts that meet exchange theirs,
// so that a host which joined at one of them is soon known to all.
//
// The sender's level report travels as the payload of its list. A report is thus never seen without the members that
// its sender knew, and the first release, which ignores the payload, is recognised by sending none.

import type { HostKind } from '../model/host.ts';
import type { HostId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { Peer } from '../peer/peer.ts';
import type { Log } from '../ports/log.ts';

export interface Member {
  readonly name: HostId;
  readonly kind: HostKind;
  readonly storageAddress: string;
  readonly haAddress: string;
  /** What may fail together with the host: a building, a room. */
  readonly site?: string;
}

/** The durable list. */
export interface MemberList {
  list(): readonly Member[];
  /** Removed members, with the addresses where they may turn up again. They must hear of their removal before they use
   * what was given up with them. */
  removed(): readonly Member[];
  /** The list as other hosts are told it, including removed members. */
  all(): JsonValue;
  /** Whether the host was a member and was removed. False for a host that is not known here yet. */
  isRemoved(name: HostId): boolean;
  /** Whether no host could ever join again without this one. */
  isLastIssuer(name: HostId): boolean;
  /** Removes a host for good; its name is not given again. Resolves when the removal is durable here. */
  remove(name: HostId): Promise<void>;
  /** Takes over what is new in a list that another host told; returns true if anything was. It counts at once, and
   * becomes durable when the device takes it. Throws `bad-request` for a list that makes no sense. */
  tell(told: JsonValue, teller: HostId): boolean;
}

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Exchanges the lists over one network; calls `onChange` after this host's list has changed. */
export function shareMembers(options: {
  readonly peer: Peer;
  readonly members: MemberList;
  readonly log: Log;
  readonly onChange: () => void;
  /** This host's level report. */
  readonly report: () => JsonValue;
  /** Called after the host's list was merged; the report is null if it sent none. */
  readonly onReport: (from: HostId, report: JsonValue) => void;
}): { tellAll(): void } {
  const { peer, members, log } = options;

  function tell(host: HostId): void {
    const report = encoder.encode(JSON.stringify(options.report()));
    peer.send(host, 'cluster.members', members.all(), report);
  }

  function tellAll(): void {
    for (const host of peer.connected()) {
      if (host !== peer.self) tell(host);
    }
  }

  function take(from: HostId, body: JsonValue, payload: Uint8Array): void {
    let isNews: boolean;
    try {
      isNews = members.tell(body, from);
    } catch (error) {
      log.warn(`the member list of ${from} was not taken: ${String(error)}`);
      return;
    }
    if (isNews) {
      log.info(`learned of new hosts from ${from}: now ${members.list().length}`);
      options.onChange();
      tellAll();
    }
    const report = payload.length === 0 ? null : (JSON.parse(decoder.decode(payload)) as JsonValue);
    options.onReport(from, report);
  }

  peer.on('cluster.members', take);
  peer.onSession((host, up) => {
    if (up) tell(host);
  });
  return { tellAll };
}
