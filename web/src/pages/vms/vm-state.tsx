// A VM's state, protection and redundancy, each in a word.

import { Fragment } from 'preact';
import { capitalised, protectionWords } from '../../../../src/model/text/state-words.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import type { Word } from '../../components/badge.tsx';

const powers: Readonly<Record<VmReply['power'], Word>> = {
  running: ['Running', 'good'],
  off: ['Powered off', 'neutral'],
  starting: ['Starting', 'info'],
  stopping: ['Stopping', 'info'],
  paused: ['Paused', 'warning'],
  unknown: ['Unknown', 'warning'],
};

export function stateOf(vm: VmReply): Word {
  const { power, protection, migration, runsOn, spec, suspended, service } = vm;
  if (spec.standby) return ['Standby', 'neutral'];
  if (spec.template) return ['Template', 'neutral'];
  if (migration !== undefined) return ['Migrating', 'info'];
  if (service?.state === 'failing') return ['Service failing', 'danger'];
  if (power === 'unknown' && runsOn !== undefined) return ['Other partition', 'info'];
  // It may be running in another partition.
  if (power === 'off' && protection.status === 'unknown') return powers.unknown;
  if (power === 'off' && suspended && protection.status !== 'protected')
    return ['Suspended', 'neutral'];
  if (power !== 'off' || protection.status !== 'protected') return powers[power];
  return protection.error === undefined ? ['Waiting', 'warning'] : ['Error', 'danger'];
}

export function protectionOf({ protection }: VmReply): Word {
  const { status } = protection;
  if (status === 'protected') return ['Protected', 'good'];
  if (status === 'unprotected') return [capitalised(protectionWords(protection)), 'neutral'];
  return status === 'pending' ? ['HA pending', 'info'] : ['HA unknown', 'warning'];
}

export function storageOf({ accessible, unreadable, redundancy: { state } }: VmReply): Word {
  if (!accessible) return ['Inaccessible', 'danger'];
  if (unreadable !== undefined) return ['Damaged', 'danger'];
  if (state === 'degraded') return ['Degraded', 'warning'];
  return state === 'none' ? ['Not redundant', 'neutral'] : ['Healthy', 'good'];
}

/** Both in one word: the state of the storage unless that is healthy, and then that of HA if the VM can run. */
export function safetyOf(vm: VmReply): Word {
  const storage = storageOf(vm);
  return storage[1] === 'good' && !vm.spec.template && !vm.spec.standby
    ? protectionOf(vm)
    : storage;
}

export function Tags({ vm }: { vm: VmReply }) {
  return (vm.spec.tags ?? []).map((tag) => (
    <Fragment key={tag}>
      {' '}
      <span class="tag">{tag}</span>
    </Fragment>
  ));
}
