// The part of a VM's form that chooses its device pools, and says what they cost.

import './pools.css';
import { Plus, Trash2 } from 'lucide-preact';
import { busNames } from '../../../../src/model/passthrough/pool.ts';
import {
  type DeviceRequest,
  maxDevicesPerBus,
} from '../../../../src/model/passthrough/requests.ts';
import { allows } from '../../../../src/model/settings/projects.ts';
import type { ProjectReply } from '../../../../src/schema/access/projects.ts';
import type { DevicePoolReply } from '../../../../src/schema/cluster/device-pools.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { Button } from '../../components/button.tsx';
import { type Bound, CheckField, SelectField } from '../../components/fields.tsx';
import { Notice, Paragraphs } from '../../components/states.tsx';
import { costTexts } from './request-words.ts';

interface Props extends Bound<readonly DeviceRequest[]> {
  readonly pools: readonly DevicePoolReply[];
  readonly project: ProjectReply | undefined;
}

export function freeText({ devices }: DevicePoolReply): string {
  return `${devices.filter(({ state }) => state === 'free').length} of ${devices.length} free`;
}

export function RequestFields({ pools, project, value, onChange }: Props) {
  const usable = pools.filter(({ name }) => project === undefined || allows(project.pools, name));
  const hasRoom = ({ bus }: DevicePoolReply): boolean =>
    value.filter((one) => one.bus === bus).length < maxDevicesPerBus;
  const open = usable.filter(hasRoom);
  const next = open.find(({ name }) => value.every(({ pool }) => pool !== name)) ?? open[0];
  const none = project
    ? `Project ${project.name} may use no device pool.`
    : 'There are no device pools. An admin creates them on the page Device pools.';
  function row(request: DeviceRequest, at: number) {
    const set = (change: Partial<DeviceRequest>) =>
      onChange(value.with(at, { ...request, ...change }));
    const options = usable.map((pool) => ({
      value: pool.name,
      label: `${pool.name} (${busNames[pool.bus]}, ${freeText(pool)})`,
      disabled: pool.bus !== request.bus && !hasRoom(pool),
    }));
    // A VM keeps a pool that the cluster lacks, or that its project may no longer use.
    const isListed = usable.some(({ name }) => name === request.pool);
    const kept = isListed
      ? []
      : [{ value: request.pool, label: `${request.pool} (not available)` }];
    const choose = (pool: string) =>
      set({ pool, bus: usable.find(({ name }) => name === pool)?.bus ?? request.bus });
    return (
      <div key={at} class="pool-request" role="group" aria-label={`Device ${at + 1}`}>
        <SelectField
          label={`Pool of device ${at + 1}`}
          options={[...kept, ...options]}
          value={request.pool}
          onChange={choose}
        />
        <CheckField
          label="Optional"
          value={request.isOptional}
          onChange={(isOptional) => set({ isOptional })}
        />
        <Button
          icon={Trash2}
          label={`Remove device ${at + 1}`}
          onClick={() => onChange(value.toSpliced(at, 1))}
        />
      </div>
    );
  }
  const full = `A VM has at most ${maxDevicesPerBus} PCI and ${maxDevicesPerBus} USB devices.`;
  return (
    <>
      {value.map(row)}
      <div>
        <Button
          icon={Plus}
          disabledReason={next ? null : usable.length === 0 ? none : full}
          onClick={() =>
            next && onChange([...value, { bus: next.bus, pool: next.name, isOptional: false }])
          }
        >
          Add a device
        </Button>
      </div>
      <p class="muted">
        {usable.length === 0
          ? none
          : 'The guest gets one free device of each pool from its host. If none is free, the VM starts only if the device is optional.'}
      </p>
    </>
  );
}

export function Costs(props: {
  requests: readonly DeviceRequest[];
  pools: readonly DevicePoolReply[];
  vm?: VmReply;
}) {
  const texts = costTexts(props.requests, props.pools, props.vm);
  if (texts.length === 0) return null;
  return (
    <div class="pool-costs" role="status">
      <Notice tone="warning" title="These devices limit the VM">
        <Paragraphs texts={texts} />
      </Notice>
    </div>
  );
}
