// The first questions about a VM: where it runs, how to reach it, its size, and how safe it is.

import { capitalised } from '../../../../src/model/text/state-words.ts';
import {
  addressesOf,
  backupFailureText,
  isDown,
  sizeText,
  survivalWord,
} from '../../../../src/model/vm/vm-words.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { path } from '../../api/client.ts';
import { isMember } from '../../api/session.ts';
import { badge } from '../../components/badge.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { formatTime } from '../../format.ts';
import { LastBackup } from '../backups/backup-ages.tsx';
import { asWord } from './vm-state.tsx';

function Host({ vm }: { vm: VmReply }) {
  const { host } = vm;
  if (host === null) return <>None</>;
  const name = isMember() ? host : <a href={path`/hosts/${host}`}>{host}</a>;
  return isDown(vm) ? <>None; it last ran on {name}</> : <>{name}</>;
}

function Addresses({ vm }: { vm: VmReply }) {
  const addresses = addressesOf(vm);
  if (addresses.length > 0) return <>{addresses.join(', ')}</>;
  const isAsked = vm.power === 'running' && (vm.spec.nics ?? []).length > 0;
  return <span class="muted">{isAsked ? 'Unknown: no guest agent reports them' : 'None'}</span>;
}

function Backup({ vm }: { vm: VmReply }) {
  const failure = vm.backups?.failure;
  const when = (at: number) => `at ${formatTime(at)}`;
  return (
    <>
      <LastBackup vm={vm} />
      {failure && <p class="muted">{capitalised(backupFailureText(failure, when))}</p>}
    </>
  );
}

export function VmGlance({ vm }: { vm: VmReply }) {
  const { survival } = vm;
  return (
    <Card>
      <div class="grid vm-glance">
        <Facts
          items={[
            ['Host', <Host vm={vm} />],
            ['Addresses', <Addresses vm={vm} />],
            ['Size', sizeText(vm.spec)],
          ]}
        />
        <Facts
          items={[
            survival !== undefined && [
              'Survives a failure',
              <>
                {badge(asWord(survivalWord(vm, survival)))} – {survival.text}.
              </>,
            ],
            ['Last backup', <Backup vm={vm} />],
          ]}
        />
      </div>
    </Card>
  );
}
