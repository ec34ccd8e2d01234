import { beforeEach, describe, expect, it } from 'vitest';
import {
  ballot,
  h1,
  h2,
  h3,
  namespace,
  namespaceId as object,
  voter,
  voters,
} from '../../../../test/support/records.ts';
import type { Ballot } from '../../../model/ballot.ts';
import type { HostId } from '../../../model/ids.ts';
import { type ObjectRecord, votersOf } from '../../../model/record.ts';
import { Votes } from './votes.ts';

let said: string[];
let votes: Votes;

beforeEach(() => {
  said = [];
  votes = new Votes((_, text) => said.push(text));
});

/** Each of these hosts accepts, as the voter that the record names on it. */
function accept(hosts: readonly HostId[], at: Ballot, record: ObjectRecord): void {
  for (const host of hosts) {
    const named = votersOf(record).find((one) => one.host === host) ?? voter(host);
    votes.accepted(named, object, at, record);
  }
}

/** These hosts accept, and the record is committed. */
function commit(hosts: readonly HostId[], at: Ballot, record: ObjectRecord): void {
  accept(hosts, at, record);
  votes.committed(object, at, record);
}

describe('commit-has-majority', () => {
  const first = namespace(1);
  const second = namespace(2);

  it('is content with a majority, in the same ballot, before the commit', () => {
    commit([h1, h3], ballot(1), first);
    accept([h2], ballot(2), second);
    accept([h2], ballot(2), second); // asked once more
    commit([h3], ballot(2), second);
    expect(said).toEqual([]);
  });

  it('is content with a proposer that hears late of its own success', () => {
    accept([h1, h2], ballot(1), first);
    commit([h2, h1], ballot(4, 'h3'), second);
    votes.committed(object, ballot(1), first);
    expect(said).toEqual([]);
  });

  it('is content with one that hears of it when those who took it have left', () => {
    const after = [voter('h3'), voter('h4'), voter('h5')];
    const { host: h4 } = voter('h4');
    accept([h1, h2], ballot(1), first);
    const joint = namespace(2, { nextVoters: after });
    commit([h1, h2, h3, h4], ballot(2), joint);
    const last = namespace(3, { voters: after });
    commit([h3, h4], ballot(3), last);
    votes.committed(object, ballot(1), first);
    expect(said).toEqual([]);
  });

  it('tells of a commit without a majority, and of votes for another ballot', () => {
    accept([h1], ballot(1), first);
    accept([h2], ballot(2), second);
    votes.committed(object, ballot(1), first);
    expect(said).toHaveLength(1);
    expect(said[0]).toContain('1 of 3 voters');
  });

  it('tells of a voter that goes back behind what it said', () => {
    accept([h1], ballot(3), first);
    accept([h1], ballot(2), second);
    expect(said[0]).toContain('after 3.h1.1');
  });

  it('takes a host with another store for another voter', () => {
    accept([h1], ballot(3), first);
    const others = [voter('h1', 'new', 2), ...voters.slice(1)];
    accept([h1], ballot(2), namespace(2, { voters: others }));
    expect(said).toEqual([]);
    accept([h1], ballot(5), namespace(2, { voters: voters.slice(1) }));
    expect(said[0]).toContain('not a voter');
  });

  it('wants voters to change by way of a record that has both groups', () => {
    const after = [voter('h3'), voter('h4'), voter('h5')];
    commit([h1, h2], ballot(1), first);
    const joint = namespace(2, { nextVoters: after });
    commit([h1, h2], ballot(2), joint);
    expect(said).toHaveLength(1);
    expect(said[0]).toContain('0 of 3 voters (h3');
    const last = namespace(3, { voters: after });
    for (const { host } of after) accept([host], ballot(3), last);
    // It leaves, and takes what it is no voter of any more.
    commit([h1], ballot(3), last);
    expect(said).toHaveLength(1);
    const jump = namespace(4, { voters: first.voters });
    commit([h1, h2], ballot(4), jump);
    expect(said[1]).toContain('in one jump');
  });

  it('tells of two records in one ballot', () => {
    accept([h1], ballot(1), first);
    accept([h2], ballot(1), second);
    expect(said[0]).toContain('two records');
  });
});
